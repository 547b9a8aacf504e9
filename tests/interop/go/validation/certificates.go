package main

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"strings"
	"time"
)

// The API server's time, and the start of every certificate's validity.
var now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Replaces the placeholders of a file in `objects/`. Ed25519 signatures are deterministic, so every run has the same.
func withCertificates(content []byte) []byte {
	stub := must(x509.CreateCertificateRequest(nil, &x509.CertificateRequest{}, key(1)))
	forged := bytes.Clone(stub)
	forged[len(forged)-10] ^= 1
	asBytes := base64.StdEncoding.EncodeToString
	block := func(kind string, der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}) }
	quoted := func(text []byte) string { return strings.ReplaceAll(string(text), "\n", `\n`) }
	headers := &pem.Block{Type: "CERTIFICATE", Headers: map[string]string{"a": "b"}, Bytes: certificate(2, true)}
	return []byte(strings.NewReplacer(
		"$STUB", asBytes(stub),
		"$FORGED_STUB", asBytes(forged),
		"$REQUEST", asBytes(block("CERTIFICATE REQUEST", stub)),
		"$FORGED_REQUEST", asBytes(block("CERTIFICATE REQUEST", forged)),
		"$CERTIFICATE_BYTES", asBytes(block("CERTIFICATE", certificate(1, false))),
		"$LEAF", quoted(block("CERTIFICATE", certificate(1, false))),
		"$CA", quoted(block("CERTIFICATE", certificate(2, true))),
		"$OTHER_CA", quoted(block("CERTIFICATE", certificate(3, true))),
		"$KEY", quoted(block("PUBLIC KEY", []byte("a"))),
		"$HEADERS", quoted(pem.EncodeToMemory(headers)),
		"$GARBAGE", quoted(block("CERTIFICATE", []byte("a"))),
		"$LONG", strings.Repeat("a", 1025),
	).Replace(string(content)))
}

func key(seed byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
}

// A self-signed certificate that is valid for two hours.
func certificate(seed byte, isCA bool) []byte {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: now, NotAfter: now.Add(2 * time.Hour), IsCA: isCA, BasicConstraintsValid: true,
	}
	return must(x509.CreateCertificate(nil, template, template, key(seed).Public(), key(seed)))
}

func must[T any](value T, err error) T {
	if err != nil {
		fail(err)
	}
	return value
}
