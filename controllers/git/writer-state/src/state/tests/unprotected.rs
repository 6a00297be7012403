//! The commit window of an update that `spec.keepLive` cannot protect.

use model::{ApplierOwner, Sharing};

use super::saves::save;
use super::*;
use crate::applier::Coordination;
use crate::save::SaveResult;

/// A group, a resource and a kind.
type Type = [&'static str; 3];

const CONFIG_MAP: Type = ["", "configmaps", "ConfigMap"];
const ROLE: Type = ["rbac.authorization.k8s.io", "roles", "Role"];
const SECRET: Type = ["", "secrets", "Secret"];
const NAMESPACE: Type = ["", "namespaces", "Namespace"];
const SENSITIVE: Type = ["example.com", "vaults", "Vault"];

/// Returns an idle simulation whose target has a window of 15 seconds.
fn owned_folder(keeps_live: bool) -> Simulation {
    let mut message = config("a");
    if let BranchMessage::ConfigureTarget(config) = &mut message {
        config.window.idle = 15_000;
        config.capture = Arc::new(model::Capture {
            edits_only: true,
            ..model::Capture::default()
        });
        config.coordination = Some(Coordination {
            sharing: Sharing {
                keeps_live,
                ..Sharing::default()
            },
            ..Coordination::default()
        });
    }
    let mut sim = Simulation::new();
    sim.send(message);
    sim.drain();
    sim
}

/// Returns alice's update of an object that Flux deploys.
fn update(of_type: Type, namespace: Option<&str>, name: &str) -> Delivery {
    let [group, resource, kind] = of_type;
    let served = ServedType {
        type_id: TypeId::new(group, resource),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespaced: namespace.is_some(),
        sensitive: [SECRET, SENSITIVE].contains(&of_type),
    };
    let mut value = serde_json::json!({
        "apiVersion": served.api_version(), "kind": kind, "metadata": {"name": name, "resourceVersion": "2"},
    });
    if let Some(namespace) = namespace {
        value["metadata"]["namespace"] = namespace.into();
    }
    let live = LiveObject {
        served: Arc::new(served),
        value: value.as_object().unwrap().clone(),
    };
    let flux = ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: "apps".to_owned(),
    };
    let object = sanitize(&live).unwrap().with_applier(Some(flux));
    Delivery {
        writer: model::Writer::User,
        target: target("a"),
        collection: Collection {
            type_id: TypeId::new(group, resource),
            scope: namespace.map_or(Scope::Cluster, |_| Scope::AllNamespaces),
            selector: Selector::everything(),
        },
        change: Change::Upsert {
            object: Arc::new(object.into()),
            operation: Operation::Update,
        },
        author: author("alice"),
        recovered: None,
        objection: None,
        owner: None,
    }
}

fn update_of_role(name: &str) -> Delivery {
    update(ROLE, Some("shop"), name)
}

impl Simulation {
    fn deliver(&mut self, delivery: Delivery) {
        let number = DeliveryNumber::default();
        self.send(BranchMessage::Deliver(Box::new(Accepted {
            number,
            delivery,
        })));
    }

    /// Lets time pass, and ends each cycle at once.
    fn work(&mut self, millis: Millis) {
        for _ in 0..millis / 100 {
            self.advance(100);
            while self.running.is_some() {
                self.end_cycle(End::Works);
            }
        }
    }
}

#[test]
fn only_an_update_that_cannot_be_kept_live_is_pushed_without_its_window() {
    let shop = Some("shop");
    let [mut created, mut undeployed] = [update_of_role("x"), update_of_role("x")];
    if let Change::Upsert { operation, .. } = &mut created.change {
        *operation = Operation::Create;
    }
    if let Change::Upsert { object, .. } = &mut undeployed.change {
        *object = Arc::new(object.map_object(|it| it.with_applier(None)));
    }
    #[rustfmt::skip]
    let cases = [
        ("RBAC", true, update_of_role("x"), true),
        ("a Secret", true, update(SECRET, shop, "x"), true),
        ("a sensitive type", true, update(SENSITIVE, shop, "x"), true),
        ("cluster-scoped", true, update(NAMESPACE, None, "x"), true),
        ("kube-system", true, update(CONFIG_MAP, Some("kube-system"), "x"), true),
        ("the operator's namespace", true, update(CONFIG_MAP, Some("operator"), "x"), true),
        ("protected", true, update(CONFIG_MAP, shop, "x"), false),
        ("a creation", true, created, false),
        ("no applier", true, undeployed, false),
        ("no keepLive", false, update_of_role("x"), false),
    ];
    for (case, keeps_live, delivery, is_early) in cases {
        let mut sim = owned_folder(keeps_live);
        sim.deliver(delivery);
        sim.work(1_000);
        assert_eq!(
            sim.objects_per_commit().len(),
            usize::from(is_early),
            "{case}"
        );
        sim.work(14_000);
        assert_eq!(sim.objects_per_commit(), [1], "{case}");
    }
}

#[test]
fn a_deletion_keeps_its_wait() {
    let mut deletion = update_of_role("x");
    deletion.owner = deletion.applier().cloned();
    deletion.change = Change::Remove {
        id: deletion.object_id().clone(),
        served: Arc::clone(deletion.change.served()),
        resource_version: "3".to_owned(),
        timing: model::Timing::default(),
    };
    let mut sim = owned_folder(true);
    let (number, config) = (
        DeliveryNumber::default(),
        sim.state.targets.config(&target("a")),
    );
    // The wait for its writer is over when it gets here.
    let accepted = Accepted {
        number,
        delivery: deletion,
    };
    sim.state.add_to_window(sim.now, config.unwrap(), accepted);
    let closes_at = sim.state.window_closes_at(&sim.state.windows[0]);
    assert_eq!(closes_at, sim.now.monotonic + 15_000);
}

#[test]
fn it_takes_its_authors_earlier_edits_along_and_leaves_the_windows_of_others_open() {
    let mut sim = owned_folder(true);
    sim.deliver(Delivery {
        author: author("bob"),
        ..update(CONFIG_MAP, Some("shop"), "of-bob")
    });
    sim.deliver(update(CONFIG_MAP, Some("shop"), "of-alice"));
    sim.work(6_000);
    sim.deliver(update_of_role("x"));
    sim.work(1_000);
    assert_eq!(sim.objects_per_commit(), [2]);
    sim.work(8_000);
    assert_eq!(sim.objects_per_commit(), [2, 1]);
}

#[test]
fn a_burst_is_one_commit() {
    let mut sim = owned_folder(true);
    for number in 0..40 {
        sim.deliver(update_of_role(&format!("role-{number}")));
        sim.work(100);
    }
    sim.work(1_000);
    assert_eq!(sim.objects_per_commit(), [40]);
}

#[test]
fn later_edits_delay_it_by_five_seconds_at_most() {
    let mut sim = owned_folder(true);
    sim.deliver(update_of_role("x"));
    for number in 0..10 {
        sim.deliver(update(CONFIG_MAP, Some("shop"), &format!("map-{number}")));
        sim.work(500);
    }
    assert_eq!(sim.objects_per_commit(), [11]);
}

#[test]
fn a_save_that_collects_the_window_keeps_its_timers() {
    let mut sim = owned_folder(true);
    let mut collecting = save("s", "alice");
    collecting.window.max_duration = 20_000;
    sim.save(collecting);
    for name in ["x", "y"] {
        sim.deliver(update_of_role(name));
        sim.work(10_000);
    }
    assert_eq!(sim.objects_per_commit(), [2]);
    assert_eq!(sim.result("s"), (SaveResult::Committed, Some(0)));
}
