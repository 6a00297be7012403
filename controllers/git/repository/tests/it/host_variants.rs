//! Hosts that differ from a default `git http-backend` or `sshd` in ways that Git accepts.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::thread;

use repository::credential::CaBundle;
use repository::{Remote, RemoteError, TlsTrust};
use testkit::pki::{self, CertifiedKey};
use testkit::{GitServer, SshSetup, Workbench};

use crate::support::ssh::SshFixture;
use crate::support::{Fixture, endpoint};

#[test]
fn a_self_signed_host_is_trusted_only_with_its_own_valid_certificate() {
    let server = GitServer::builder().tls().start().unwrap();
    let origin = server.create_repository("app").unwrap();
    let fixture = Fixture::with(server, origin);
    let ls_remote = |served: &CertifiedKey, trusted: &CertifiedKey| {
        fixture.server.serve_certificate(served).unwrap();
        let mut endpoint = fixture.endpoint();
        let bundle = CaBundle::from_pem(trusted.certificate.as_bytes()).unwrap();
        endpoint.trust = TlsTrust::SystemAnd(bundle);
        fixture.remote_at(&endpoint).ls_remote().map(drop)
    };
    let good = pki::self_signed("127.0.0.1", 2100).unwrap();
    ls_remote(&good, &good).unwrap();
    let other_key = pki::self_signed("127.0.0.1", 2100).unwrap();
    let other_name = pki::self_signed("git.example.com", 2100).unwrap();
    let expired = pki::self_signed("127.0.0.1", 2021).unwrap();
    for (served, trusted) in [
        (&other_key, &good),
        (&other_name, &other_name),
        (&expired, &expired),
    ] {
        let refused = ls_remote(served, trusted);
        assert!(
            matches!(refused, Err(RemoteError::Tls { .. })),
            "{refused:?}"
        );
    }
}

/// `git http-backend` never adds a parameter, so a stub sends the advertisement of an empty repository.
#[test]
fn a_content_type_with_a_charset_is_accepted() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/app.git", listener.local_addr().unwrap());
    let host = thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let mut lines = BufReader::new(&stream).lines().map(Result::unwrap);
        lines.find(String::is_empty).unwrap();
        let line = format!("{} capabilities^{{}}\0report-status\n", "0".repeat(40));
        let body = format!(
            "001f# service=git-receive-pack\n0000{:04x}{line}0000",
            line.len() + 4
        );
        let kind = "application/x-git-receive-pack-advertisement; charset=UTF-8";
        let head = format!("Content-Type: {kind}\r\nContent-Length: {}", body.len());
        write!(stream, "HTTP/1.1 200 OK\r\n{head}\r\n\r\n{body}").unwrap();
    });
    let fixture = Fixture::empty();
    fixture.remote_at(&endpoint(&url)).prove_push().unwrap();
    host.join().unwrap();
}

#[test]
fn an_ssh_host_may_offer_only_nist_curves_or_a_group_of_2048_bits() {
    // Group 14 of RFC 3526, in the format of sshd's moduli file.
    let prime = concat!(
        "FFFFFFFFFFFFFFFFC90FDAA22168C234C4C6628B80DC1CD129024E088A67CC74020BBEA63B139B22514A08798E3404DD",
        "EF9519B3CD3A431B302B0A6DF25F14374FE1356D6D51C245E485B576625E7EC6F44C42E9A637ED6B0BFF5CB6F406B7ED",
        "EE386BFB5A899FA5AE9F24117C4B1FE649286651ECE45B3DC2007CB8A163BF0598DA48361C55D39A69163FA8FD24CF5F",
        "83655D23DCA3AD961C62F356208552BB9ED529077096966D670C354E4ABC9804F1746C08CA18217C32905E462E36CE3B",
        "E39E772C180E86039B2783A2EC07A28FB5C55DF06F4C52C9DE2BCBF6955817183995497CEA956AE515D2261898FA0510",
        "15728E5A8AACAA68FFFFFFFFFFFFFFFF",
    );
    let workbench = Workbench::new("moduli").unwrap();
    let moduli = format!("20000101000000 2 6 100 2047 2 {prime}\n");
    let moduli = workbench.write("moduli", moduli).unwrap();
    for exchange in [
        "ecdh-sha2-nistp256",
        "ecdh-sha2-nistp384",
        "ecdh-sha2-nistp521",
        "diffie-hellman-group-exchange-sha256",
    ] {
        let setup = SshSetup {
            configuration: format!(
                "KexAlgorithms {exchange}\nModuliFile {}\n",
                moduli.display()
            ),
            ..SshSetup::default()
        };
        let ssh = SshFixture::with(&[("a.yaml", "a: 1\n")], &setup);
        let refs = ssh.remote().ls_remote();
        assert!(refs.is_ok(), "{exchange}: {refs:?}");
        assert!(!ssh.host.log().contains("no suitable primes"));
    }
}
