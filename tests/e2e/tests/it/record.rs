//! Replaying recorded steps on a new state machine gives the same effects.

use std::collections::BTreeMap;

use e2e::env::{EnvOptions, TEAM, TestEnv};
use writer::record::{Line, effects_without_content};
use writer::shell::restart;

#[test]
fn the_record_of_a_run_replays_to_the_same_effects() {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    env.apply_mirror(&options).unwrap();
    let record = env.logs().join("steps.jsonl");
    env.start_operator_with(&[format!("--record-steps={}", record.display())])
        .unwrap();
    env.wait_ready("demo").unwrap();
    for round in 0..3 {
        let value = format!("--from-literal=round=value-{round}");
        env.admin
            .run(&[
                "create",
                "configmap",
                &format!("c{round}"),
                "-n",
                TEAM,
                &value,
            ])
            .unwrap();
        env.wait_file(&format!("team-a/configmaps/c{round}.yaml"), |text| {
            text.contains("value-")
        })
        .unwrap();
    }
    env.stop_operator().unwrap();
    let text = std::fs::read_to_string(&record).unwrap();
    assert!(
        !text.contains("value-1"),
        "the content of objects is left out"
    );
    let mut machines = BTreeMap::new();
    let mut steps = 0;
    for line in text.lines() {
        let line: Line = serde_json::from_str(line).unwrap();
        match line {
            Line::Started { ref identity, .. } => {
                machines.insert(identity.key.to_string(), restart(&line).unwrap());
            }
            Line::Step {
                branch,
                now,
                event,
                effects,
            } => {
                let machine = machines.get_mut(&branch).unwrap();
                let again = effects_without_content(&machine.step(now, event));
                assert_eq!(again, effects, "step {steps} of {branch}");
                steps += 1;
            }
        }
    }
    assert!(steps > 10, "{steps} steps");
}
