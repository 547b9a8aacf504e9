package main

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"

	admissionv1 "k8s.io/api/admission/v1"
	registrationv1 "k8s.io/api/admissionregistration/v1"
)

// Like an injector of sidecars or credentials, the webhook changes each new pod.
const injection = `[{"op": "add", "path": "/metadata/labels/injected", "value": "true"}]`

func serveWebhook() error {
	server := httptest.NewTLSServer(http.HandlerFunc(admit))
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	config := registrationv1.WebhookClientConfig{URL: &server.URL, CABundle: authority}
	if err := json.NewEncoder(os.Stdout).Encode(config); err != nil {
		return err
	}
	select {}
}

func admit(writer http.ResponseWriter, request *http.Request) {
	var review admissionv1.AdmissionReview
	if err := json.NewDecoder(request.Body).Decode(&review); err != nil || review.Request == nil {
		http.Error(writer, "expected an AdmissionReview with a request", http.StatusBadRequest)
		return
	}
	review.Response = &admissionv1.AdmissionResponse{
		UID:       review.Request.UID,
		Allowed:   true,
		Patch:     []byte(injection),
		PatchType: new(admissionv1.PatchTypeJSONPatch),
	}
	review.Request = nil
	writer.Header().Set("Content-Type", "application/json")
	// The API server reports a response that it did not get.
	_ = json.NewEncoder(writer).Encode(review)
}
