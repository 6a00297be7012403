//! Renders the charts that give appliers, for [`deployed::Readers`].

use deployed::{ChartError, ChartRenderer, ChartRequest};
use model::FileTree;

use crate::{ChartSource, Parameter, Program, ReleaseName, RenderOptions, RenderRequest, Values};

/// A [`Program`] as `deployed` needs it.
pub struct ParentCharts<'a>(pub &'a mut dyn Program);

impl ChartRenderer for ParentCharts<'_> {
    fn render(&mut self, tree: FileTree<'_>, request: &ChartRequest) -> Result<String, ChartError> {
        let release = ReleaseName {
            namespace: request.namespace.clone(),
            name: request.name.clone(),
        };
        let parameters = request.parameters.iter().map(|it| Parameter {
            name: it.name.clone(),
            value: it.value.clone(),
            is_string: it.is_string,
        });
        let values = Values {
            layers: request.layers.clone(),
            parameters: parameters.collect(),
            ..Values::default()
        };

        let chart = self
            .0
            .load_from(&release, &ChartSource::Git(request.chart.clone()), tree);
        let output = chart.and_then(|chart| {
            // A presumed environment lacks its inline values, which a schema may demand.
            let options = RenderOptions {
                skips_crds: true,
                skips_schema: true,
            };
            self.0.render(
                &chart,
                &RenderRequest {
                    release: &release,
                    values: &values,
                    options,
                    prints_values: false,
                    // Its layers include the inline values of the live parent.
                    is_as_in_git: false,
                },
            )
        });
        output.map_err(|failure| ChartError {
            message: failure.message,
            is_transient: failure.is_transient,
        })
    }
}
