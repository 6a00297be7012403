//! The form of a row of the table.

use super::applier::Applier;
use super::cluster::{Fields, Objects};
use super::layouts::{self, Layout};

/// Something that a person does to an application, and the right result.
pub(super) struct Action {
    /// Also names its copy of the application, and that copy's namespace.
    pub(super) name: &'static str,
    pub(super) application: Application,
    pub(super) layout: Layout,
    /// Between two steps, the edits are committed and deployed.
    pub(super) steps: &'static [Step],
    pub(super) right: Outcome,
    pub(super) effect: Effect,
    /// The other half of an edit that is kept.
    pub(super) second_effect: Option<Effect>,
    /// A text that no commit, view, Event or log may have.
    pub(super) hidden: Option<&'static str>,
    /// Whether the manual excludes the edited field from both Git and the status.
    pub(super) is_excluded: bool,
    pub(super) release: Release,
    /// Set if `release` ends the override of the edit. This one follows, and finds none of our lines.
    pub(super) second_release: Option<Release>,
    /// The applier that is made to revert the last step before its commit, because that edit is not protected.
    pub(super) reverted_by: Option<Applier>,
    pub(super) only: Option<Applier>,
    pub(super) only_route: Option<Route>,
}

/// How edits reach the deployed branch.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Route {
    Pushes,
    PullRequests,
}

/// An application of `examples/company`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Application {
    Shop,
    Blog,
    Mail,
    Billing,
    Gateway,
    Monitoring,
    Cache,
    Search,
}

/// A shell script, in which `kubectl` works in the namespace `$NAME`.
#[derive(Clone, Copy)]
pub(super) enum Step {
    /// Run by a user who has only the role `edit` there.
    Edit(&'static str),
    /// The same, and the applier's interval ends right afterwards.
    EditBeforeApply(&'static str),
    /// Run by the administrator.
    Admin(&'static str),
    /// Run by a colleague in a clone, who pushes the result.
    Push(&'static str),
    Wait,
}

/// What must become of the effect.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Outcome {
    /// It stays live and reaches Git.
    Kept,
    /// It stays out of Git, and is reported to the editor.
    Told,
    /// It stays out of Git, which nobody needs to hear.
    Ignored,
}

/// How the last step shows in an object. Each has the start of its `KIND/NAME` first.
#[derive(Debug, Clone, Copy)]
pub(super) enum Effect {
    /// One of its fields ends like this `PATH=VALUE`.
    Has(&'static str, &'static str),
    /// None of its fields contains this.
    Lacks(&'static str, &'static str),
    Gone(&'static str),
}

/// The next release: a script for the application's production folder, and what it deploys.
#[derive(Clone, Copy)]
pub(super) struct Release(pub(super) &'static str, pub(super) Effect);

const NEXT_IMAGE: Effect = Effect::Has("Deployment/web", "[web].image=example.com/web:2.0");

/// Returns an action that is followed by the usual release of its application.
pub(super) const fn row(
    name: &'static str,
    application: Application,
    steps: &'static [Step],
    right: Outcome,
    effect: Effect,
) -> Action {
    let release = match application {
        Application::Cache | Application::Search => r#"sed -i 's/tag: .*/tag: "2.0"/' image.yaml"#,
        _ => "kustomize edit set image example.com/web:2.0",
    };
    let only = match application {
        Application::Billing | Application::Gateway => Some(Applier::Flux),
        _ => None,
    };
    Action {
        name,
        application,
        layout: layouts::AS_IT_IS,
        steps,
        right,
        effect,
        second_effect: None,
        hidden: None,
        is_excluded: false,
        release: Release(release, NEXT_IMAGE),
        second_release: None,
        reverted_by: None,
        only,
        only_route: None,
    }
}

impl Action {
    pub(super) const fn beside(mut self, applier: Applier) -> Self {
        self.only = Some(applier);
        self
    }

    pub(super) const fn reverted_by(mut self, applier: Applier) -> Self {
        self.reverted_by = Some(applier);
        self
    }

    pub(super) const fn in_layout(mut self, layout: Layout) -> Self {
        self.layout = layout;
        self
    }

    pub(super) const fn with(mut self, route: Route) -> Self {
        self.only_route = Some(route);
        self
    }

    pub(super) const fn and(mut self, effect: Effect) -> Self {
        self.second_effect = Some(effect);
        self
    }

    pub(super) const fn hiding(mut self, text: &'static str) -> Self {
        self.hidden = Some(text);
        self
    }

    pub(super) const fn excluded(mut self) -> Self {
        self.is_excluded = true;
        self
    }

    pub(super) const fn released_by(mut self, script: &'static str, effect: Effect) -> Self {
        self.release = Release(script, effect);
        self
    }

    pub(super) const fn then_released_by(mut self, script: &'static str, effect: Effect) -> Self {
        self.second_release = Some(Release(script, effect));
        self
    }

    pub(super) fn runs_beside(&self, applier: Applier) -> bool {
        self.only.is_none_or(|only| only == applier)
    }

    pub(super) fn runs_with(&self, route: Route) -> bool {
        self.only_route.is_none_or(|only| only == route)
    }

    pub(super) fn is_by_admin(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Admin(_)))
    }

    pub(super) fn shows_in(&self, objects: &Objects) -> bool {
        self.effect.shows_in(objects)
            && self
                .second_effect
                .is_none_or(|effect| effect.shows_in(objects))
    }

    pub(super) fn editor(&self) -> String {
        format!("{}-editor", self.name)
    }

    /// Returns the name of its Kustomization or Application.
    pub(super) fn applier_name(&self) -> &'static str {
        match self.application {
            Application::Blog => "production",
            _ => self.name,
        }
    }
}

impl Effect {
    pub(super) fn object(self) -> &'static str {
        let (Self::Has(object, _) | Self::Lacks(object, _) | Self::Gone(object)) = self;
        object
    }

    pub(super) fn shows_in(self, objects: &Objects) -> bool {
        let named = objects
            .iter()
            .filter(|(name, _)| name.starts_with(self.object()));
        let mut found = named.map(|(_, fields)| fields);
        match self {
            Self::Has(_, end) => found.flatten().any(|field| field.ends_with(end)),
            Self::Lacks(_, part) => {
                found.any(|fields: &Fields| fields.iter().all(|field| !field.contains(part)))
            }
            Self::Gone(_) => found.next().is_none(),
        }
    }
}
