//! The names of the fields of kustomizations and of the files that configure them.

const NAMES: &str = "additionalValuesFiles allowKindChange allowNameChange annotationSelector annotations apiVersion bases \
    behavior buildMetadata commonAnnotations commonLabels components configMapGenerator configurations count \
    crds create delimiter digest disableNameSuffixHash encoding env envs fieldPath fieldPaths fieldSpecs fieldref \
    fields files generatorOptions generators group helmChartInflationGenerator helmCharts helmGlobals \
    imageTags images immutable includeSelectors includeTemplates index kind labelSelector labels \
    legacySortOptions literals metadata name namePrefix nameReference nameSuffix namespace newName newTag \
    objref openapi options order orderFirst orderLast pairs patch patches patchesJson6902 \
    patchesStrategicMerge path prefix reject replacements replicas resources secretGenerator select \
    setRoleBindingSubjects sortOptions source sourceValue suffix tagSuffix target targets templateLabels \
    transformers type unsetOnly validators values valuesFile varReference vars version";

/// Returns the documented spelling of a name in any case; an unknown name stays as it is.
pub(super) fn canonical(name: &str) -> &str {
    let mut names = NAMES.split(' ');
    names
        .find(|known| known.eq_ignore_ascii_case(name))
        .unwrap_or(name)
}
