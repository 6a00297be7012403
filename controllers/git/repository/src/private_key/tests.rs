use super::*;

/// A key with four billion KDF rounds.
const SLOW: &str = "-----BEGIN OPENSSH PRIVATE KEY-----
b3BlbnNzaC1rZXktdjEAAAAACmFlczI1Ni1jdHIAAAAGYmNyeXB0AAAAGAAAABBB0S8b9c
Yxa3N6Nu2v0n2V/////wAAAAEAAAAzAAAAC3NzaC1lZDI1NTE5AAAAIBuItVXpmnd6Sb/U
52wX1KeLWcuUa6+GFUtHKUQQRzTlAAAAkLhCDldrD8JgDABjY8JNwZ15dRKSp0Ru2BEfPZ
+h56g96KfH3xUmVo2ufX1HsAIrfyKgMeWUc3Ag1m+QJz6PVANsBsFPI2wRJ6wAamkRqLlo
zF4gBE2xCdYLAw8I5XrPTiVLpKaxRqgYS+lkQp0+k69K9qTsIqJuxOpUzj0+ey6lNzcoG0
0nslu+h18wsF9UYw==
-----END OPENSSH PRIVATE KEY-----
";

/// The same in PKCS#8: 16,777,215 rounds of PBKDF2.
const SLOW_PKCS8: &str = "-----BEGIN ENCRYPTED PRIVATE KEY-----
MIGdMFkGCSqGSIb3DQEFDTBMMCsGCSqGSIb3DQEFDDAeBAgjTwKhnsDExAIEAP//
/zAMBggqhkiG9w0CCQUAMB0GCWCGSAFlAwQBKgQQbg7fV/8wgTNAEAh/31T1YARA
9axTT+BERkl+B0NNdE3KcR73JznQzy99i5NkeKnjadcnnXBsYjP0tcRlbqQMZeoP
FtTyoF1Is9g9uerxmFFmbw==
-----END ENCRYPTED PRIVATE KEY-----
";

const PLAIN: &str = "-----BEGIN PRIVATE KEY-----
MC4CAQAwBQYDK2VwBCIEIKsaE6nB/dsPJAXSHrhMcDmATB+pcGye+eZ1nYoq9Gi3
-----END PRIVATE KEY-----
";

#[test]
fn a_key_with_excessive_kdf_cost_is_rejected() {
    for slow in [SLOW, SLOW_PKCS8] {
        assert_eq!(read(slow, Some("phrase")), Err(KeyProblem::TooSlow));
        let phrase = model::Secret::new("phrase".to_owned());
        let slow = model::Secret::new(slow.to_owned());
        assert_eq!(
            crate::SigningKey::read(&slow, Some(&phrase)).unwrap_err(),
            crate::SigningKeyError::TooSlow
        );
    }
}

#[test]
fn surrounding_text_does_not_bypass_the_kdf_cost_limit() {
    let body: String = SLOW_PKCS8
        .lines()
        .filter(|line| !line.starts_with('-'))
        .collect();
    let other_name = SLOW_PKCS8.replace("ENCRYPTED PRIVATE KEY", "PRIVATE KEY");
    let one_line = format!(
        "-----BEGIN ENCRYPTED PRIVATE KEY-----\n{body}\n-----END ENCRYPTED PRIVATE KEY-----"
    );
    let decoy = format!("x-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n{SLOW_PKCS8}");
    let after_another = format!("# a note\n{SLOW_PKCS8}{PLAIN}");
    let wrapped: String = {
        let body: Vec<&str> = SLOW.lines().filter(|line| !line.starts_with('-')).collect();
        format!(
            "-----BEGIN OPENSSH PRIVATE KEY-----\n{}\n-----END OPENSSH PRIVATE KEY-----",
            body.concat()
        )
    };
    for text in [other_name, one_line, decoy, after_another, wrapped] {
        assert_eq!(
            read(&text, Some("phrase")),
            Err(KeyProblem::TooSlow),
            "{text}"
        );
    }
}

#[test]
fn pem_that_only_lenient_decoders_accept_is_rejected() {
    let commented = SLOW_PKCS8.replacen('\n', "\nComment: x\n", 1);
    let ended = SLOW_PKCS8.replacen('\n', "\n-----END X-----\n", 1);
    let putty = "PuTTY-User-Key-File-3: ssh-ed25519\nEncryption: aes256-cbc\nComment: -----BEGIN ENCRYPTED PRIVATE KEY-----\n";
    let torn = SLOW_PKCS8.split_once("-----END").unwrap().0;
    for text in [commented.as_str(), &ended, putty, torn, ""] {
        assert_eq!(
            read(text, Some("phrase")),
            Err(KeyProblem::Unreadable),
            "{text}"
        );
    }
}

#[test]
fn extra_whitespace_and_an_unneeded_passphrase_are_ignored() {
    let indented: String = PLAIN
        .lines()
        .flat_map(|line| ["   ", line, "\r\n\n"])
        .collect();
    let key = read(PLAIN, None).unwrap();
    assert_eq!(read(&indented, Some("not needed")), Ok(key));
}

#[test]
fn a_p256_key_with_a_short_scalar_signs() {
    let plain = "-----BEGIN OPENSSH PRIVATE KEY-----
b3BlbnNzaC1rZXktdjEAAAAABG5vbmUAAAAEbm9uZQAAAAAAAAABAAAAaAAAABNlY2RzYS
1zaGEyLW5pc3RwMjU2AAAACG5pc3RwMjU2AAAAQQSv/fCI6MfwGUFDQWMgGbFAZbQDmG4h
sNhF0e98Ful522OtMKRw897Y/B7e24uCmAW8p9aWrrq4moxzvLTPTHxLAAAAmO3MSU/tzE
lPAAAAE2VjZHNhLXNoYTItbmlzdHAyNTYAAAAIbmlzdHAyNTYAAABBBK/98Ijox/AZQUNB
YyAZsUBltAOYbiGw2EXR73wW6XnbY60wpHDz3tj8Ht7bi4KYBbyn1pauuriajHO8tM9MfE
sAAAAfCbkch72azTmL/YyQJ4RVxeKk370CJa+NDHz1PoxnogAAAAAB
-----END OPENSSH PRIVATE KEY-----
";
    let encrypted = "-----BEGIN OPENSSH PRIVATE KEY-----
b3BlbnNzaC1rZXktdjEAAAAAFmFlczI1Ni1nY21Ab3BlbnNzaC5jb20AAAAGYmNyeXB0AA
AAGAAAABDwfTy/BIN4yQj1GgkyhFnRAAAAAQAAAAEAAABoAAAAE2VjZHNhLXNoYTItbmlz
dHAyNTYAAAAIbmlzdHAyNTYAAABBBK/98Ijox/AZQUNBYyAZsUBltAOYbiGw2EXR73wW6X
nbY60wpHDz3tj8Ht7bi4KYBbyn1pauuriajHO8tM9MfEsAAACg6Xo9R8Sjnm9vJTCh5naI
ZlFClg0I5KV89evxRachpQJ56Ldp4+I+qimsXAbBYYkeLlw0jHD+dKveWpMZ6Vgsrxlchk
vd7XL9IFdk2cHSDmJTDVjfJvNsi3g59+DqsGoD/bFgJXykdx3Qkeq4T2mLnR03Xv8qutrf
MZaF28BoWDc10P4GcTi/MLuP+GRe4edd4F70axMBydL/e/XHXYp2AwjyhDugo+GzozpzvE
h5zgU=
-----END OPENSSH PRIVATE KEY-----
";
    for text in [plain, encrypted] {
        let key = read(text, Some("phrase")).unwrap();
        let signature = key
            .sign("git", russh::keys::HashAlg::Sha512, b"text")
            .unwrap();
        key.public_key().verify("git", b"text", &signature).unwrap();
    }
    assert_eq!(
        read(encrypted, Some("other")),
        Err(KeyProblem::WrongPassphrase)
    );
}
