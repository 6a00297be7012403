//! Builds with charts, remote files and generator plugins, whose objects are not rendered.

use manifests::Decision;
use manifests::plan::Omission;

use super::{config, folder, removal, web};
use crate::support::decision;

#[test]
fn local_objects_are_edited_and_removed_and_no_other_object_is_placed() {
    for input in [
        "- https://example.com/release.yaml\n",
        "helmCharts:\n- {name: chart, repo: 'https://example.com'}\n",
        "generators: [plugin.yaml]\n",
    ] {
        let entries = "images:\n- {name: nginx, newTag: '1.0'}\nreplicas:\n- {name: of-the-chart, count: 2}\n";
        let mut bed = folder(&format!(
            "namespace: demo\nresources:\n- web.yaml\n- all.yaml\n{input}{entries}"
        ))
        .with(
            "apps/plugin.yaml",
            "apiVersion: viaduct.ai/v1\nkind: ksops\nmetadata: {name: secrets}\n",
        );
        assert_eq!(
            bed.mirror(&config("a", "z")),
            ["-  key: x", "+  key: z"],
            "{input}"
        );
        assert_eq!(bed.apply(&[removal("b")]).counts().removed, 1);
        for live in [
            config("new", "x"),
            config("new", "eA==").replace("ConfigMap", "Secret"),
        ] {
            let outcome = bed.apply(&[bed.upsert(&live)]);
            assert!(matches!(
                decision(&outcome),
                Decision::LeftOut {
                    why: Omission::UnknownOrigin { .. }
                }
            ));
        }
        // The entry may also set the image of an object that is not rendered.
        let refusal = bed.refused(&web(1, "nginx:2.0"));
        assert!(refusal.message.contains("may also apply"), "{refusal}");
    }
}
