//! The layouts of the table. `folders`, `charts` and `evidence` list them, from the `parts` and `documents` that they have in common.

mod charts;
mod documents;
mod evidence;
mod folders;
mod parts;

use super::layout::{Applier, Layout};

pub(super) fn of(applier: Applier) -> Vec<Layout> {
    let mut layouts = vec![
        folders::private(applier),
        folders::overlays(applier),
        folders::one_path(applier),
        folders::one_path_thrice(applier),
        folders::base_elsewhere(applier),
        folders::base_here(applier),
        folders::variant_below(applier),
        folders::generated_attribute(applier),
        folders::generated_header(applier),
        folders::generated_base(applier),
    ];
    layouts.extend(match applier {
        Applier::Flux => vec![
            folders::variable_path(),
            folders::variable_own_path(),
            charts::values_patched_away(),
            evidence::separate_branch(),
            evidence::promoted_branch(),
            evidence::other_repository(),
            evidence::unknown_repository(),
        ],
        Applier::ArgoCd => vec![
            charts::private_values(),
            charts::parent_chart(),
            charts::application_sets(),
            charts::uncovered_root(),
            evidence::values_that_no_set_names(),
            evidence::values_of_a_script(),
            evidence::cluster_generator(),
            evidence::cluster_generator_twice(),
        ],
    });
    layouts
}
