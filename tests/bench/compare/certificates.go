package main

// Creates the certificates of a cluster that uses TLS for clients and peers.

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"time"
)

// certificates are a CA and one key pair, which all members and clients use.
type certificates struct {
	dir    string
	client *tls.Config
}

// issue signs the template for a new key. Without a CA, it is self-signed.
func issue(template *x509.Certificate, ca *tls.Certificate) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	if ca == nil {
		ca = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

// newCertificates writes the PEM files to dir.
func newCertificates(dir string) (*certificates, error) {
	ca, err := issue(&x509.Certificate{Subject: pkix.Name{CommonName: "bench CA"},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
	if err != nil {
		return nil, err
	}
	pair, err := issue(&x509.Certificate{Subject: pkix.Name{CommonName: "bench"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}, ca)
	if err != nil {
		return nil, err
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return nil, err
	}
	for name, block := range map[string]*pem.Block{
		"ca.pem":   {Type: "CERTIFICATE", Bytes: ca.Leaf.Raw},
		"cert.pem": {Type: "CERTIFICATE", Bytes: pair.Leaf.Raw},
		"key.pem":  {Type: "PRIVATE KEY", Bytes: key},
	} {
		if err := os.WriteFile(filepath.Join(dir, name), pem.EncodeToMemory(block), 0o600); err != nil {
			return nil, err
		}
	}
	client, err := loadClientTLS(dir)
	return &certificates{dir: dir, client: client}, err
}

// loadClientTLS reads the files that newCertificates has written to dir.
func loadClientTLS(dir string) (*tls.Config, error) {
	ca, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}, NextProtos: []string{"h2"}}, err
}

// flags make a member require certificates from clients and peers.
func (c *certificates) flags() (all []string) {
	for _, prefix := range []string{"--", "--peer-"} {
		all = append(all, prefix+"client-cert-auth",
			prefix+"trusted-ca-file", filepath.Join(c.dir, "ca.pem"),
			prefix+"cert-file", filepath.Join(c.dir, "cert.pem"),
			prefix+"key-file", filepath.Join(c.dir, "key.pem"))
	}
	return all
}
