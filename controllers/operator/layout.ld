/* Keeps the code of each feature together, so that one which is not used takes no memory. The kernel maps a program in
 * pieces of 64 KiB and more, and the compiler leaves what is used and what is not side by side in nearly all of them.
 * The patterns match parts of mangled names; the first that matches counts, and what matches none stays in .text. */
SECTIONS {
  .text.features : {
    /* What the compiler knows to be rare. */
    *(.text.unlikely.*)
    /* Descriptions of values and of the kinds. */
    *(.text.*core..fmt..Debug* .text.*JsonSchema* .text.*schemars* .text.*apiextensions*)
    /* The commands without a cluster, previews and explanations. */
    *(.text.*offline* .text.*explain* .text.*similar*)
    /* SSH and signatures. */
    *(.text.*ssh* .text.*crypto_bigint* .text.*4p256* .text.*4p384* .text.*4p521* .text.*primeorder* .text.*primefield*
      .text.*elliptic_curve* .text.*_dalek* .text.*ml_kem* .text.*pkcs5* .text.*5pkcs8* .text.*3rsa* .text.*argon2*)
    /* Sealed documents. */
    *(.text.*sealing* .text._ZN3age* .text.*age_core* .text.*fluent* .text.*i18n* .text._ZN3aes*)
    /* Kustomize folders. */
    *(.text.*kustomize*)
    /* Expressions and paths, which only some settings have. */
    *(.text.*regex* .text.*aho_corasick* .text.*jsonpath* .text.*pest*)
    /* A kubeconfig, which a Pod does not have. */
    *(.text.*saphyr* .text.*granit* .text.*file_config*)
    /* Sorting more than a few of anything. */
    *(.text.*quicksort* .text.*drift* .text.*heapsort*)
    /* Everything that mirrors. */
    *(.text.*manifests* .text.*libyaml* .text.*gix* .text.*zlib_rs* .text.*10repository* .text.*6branch* .text.*6source*)
  }
} INSERT AFTER .text;
