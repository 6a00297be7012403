//! Holds a Flux Kustomization or an Argo CD Application and asks it to apply.
