variable "text" {}

provider "kubernetes" {
  config_path = "kubeconfig"
}

resource "kubernetes_namespace_v1" "shop" {
  metadata { name = "shop" }
}

locals {
  namespace = kubernetes_namespace_v1.shop.id
}

# This kind of resource is planned from the OpenAPI document and a dry run.
resource "kubernetes_manifest" "page" {
  manifest = {
    apiVersion = "v1"
    kind       = "ConfigMap"
    metadata   = { name = "page", namespace = "shop" }
    data       = { "index.html" = var.text }
  }
  depends_on = [kubernetes_namespace_v1.shop]
}

resource "kubernetes_manifest" "square" {
  manifest = {
    apiVersion = "example.com/v1"
    kind       = "Square"
    metadata   = { name = "square", namespace = "default" }
    spec       = { number = length(var.text) }
  }
}

resource "kubernetes_service_account_v1" "page" {
  metadata {
    name      = "page"
    namespace = local.namespace
  }
}

resource "kubernetes_secret_v1" "token" {
  metadata {
    name        = "token"
    namespace   = local.namespace
    annotations = { "kubernetes.io/service-account.name" = kubernetes_service_account_v1.page.metadata[0].name }
  }
  type = "kubernetes.io/service-account-token"
}

resource "kubernetes_persistent_volume_claim_v1" "data" {
  metadata {
    name      = "data"
    namespace = local.namespace
  }
  spec {
    access_modes = ["ReadWriteOnce"]
    resources { requests = { storage = "1Gi" } }
  }
  wait_until_bound = false
}

resource "kubernetes_deployment_v1" "page" {
  metadata {
    name      = "page"
    namespace = local.namespace
  }
  spec {
    selector { match_labels = { app = "page" } }
    template {
      metadata {
        labels      = { app = "page" }
        annotations = { text = var.text }
      }
      spec {
        termination_grace_period_seconds = 1
        container {
          name    = "page"
          image   = "debian:13"
          command = ["busybox", "httpd", "-f", "-h", "/page"]
          resources { requests = { cpu = "0.01", memory = "16Mi" } }
          volume_mount {
            name       = "page"
            mount_path = "/page"
          }
          volume_mount {
            name       = "data"
            mount_path = "/data"
          }
        }
        volume {
          name = "page"
          config_map { name = kubernetes_manifest.page.object.metadata.name }
        }
        volume {
          name = "data"
          persistent_volume_claim { claim_name = kubernetes_persistent_volume_claim_v1.data.metadata[0].name }
        }
      }
    }
  }
}

resource "kubernetes_service_v1" "page" {
  metadata {
    name      = "page"
    namespace = local.namespace
  }
  spec {
    type     = "LoadBalancer"
    selector = kubernetes_deployment_v1.page.spec[0].selector[0].match_labels
    port {
      port        = 8000
      target_port = 80
    }
  }
}

output "address" {
  value = kubernetes_service_v1.page.status[0].load_balancer[0].ingress[0].ip
}
