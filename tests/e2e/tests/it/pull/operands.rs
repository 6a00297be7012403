//! Objects and several paths as arguments.

use std::fs;

use super::{Shop, config_map};

#[test]
fn objects_and_paths_select_what_is_written() {
    let shop = Shop::start();
    shop.admin.apply_all(&[config_map("cache")]).unwrap();
    for name in ["web", "db", "cache"] {
        fs::create_dir(shop.repository.path(name)).unwrap();
        let text = serde_yaml::to_string(&config_map(name)).unwrap();
        fs::write(shop.repository.path(format!("{name}/settings.yaml")), text).unwrap();
        shop.kubectl(&format!("label configmap {name} tier=front"));
    }
    shop.commit();

    for (arguments, expected) in [
        ("cm/web", &["web"][..]),
        ("ConfigMap/web configmaps/db -n shop", &["db", "web"]),
        ("cache db/settings.yaml", &["cache", "db"]),
        ("cache db cm/db", &["db"]),
    ] {
        let lines = expected
            .iter()
            .map(|name| format!("modify {name}/settings.yaml\n"));
        assert_eq!(
            shop.cli.run(&format!("pull {arguments}"), 0).0,
            String::from_iter(lines)
        );
        shop.git("checkout .");
    }

    for arguments in ["cm/absent", "web absent", "web cm/db", "cm/web -n default"] {
        shop.cli.run(&format!("pull {arguments}"), 2);
    }
    assert_eq!(shop.git("status --short"), "");
    let (_, err) = shop.cli.run("pull cm/web -n default", 2);
    assert!(err.contains("path of its build, one of: web"), "{err}");

    // No build gives such an object, so it is the folder of an export.
    let (written, _) = shop.cli.run("pull deploy/shop -n shop", 0);
    assert!(written.contains(" deploy/shop/"), "{written}");
}

#[test]
fn an_object_of_two_paths_is_written_once() {
    let shop = Shop::start();
    let web = serde_yaml::to_string(&config_map("web")).unwrap();
    for (path, text) in [
        ("base/web.yaml", &*web),
        ("base/kustomization.yaml", "resources: [web.yaml]\n"),
        ("prod/kustomization.yaml", "resources: [../base]\n"),
    ] {
        let path = shop.repository.path(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    shop.commit();
    shop.kubectl("label configmap web tier=front");

    let (written, _) = shop.cli.run("pull base prod", 0);
    assert_ne!(
        written.contains("base/"),
        written.contains("prod/"),
        "{written}"
    );
}
