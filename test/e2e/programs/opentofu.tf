terraform {
  required_providers {
    kubernetes = { source = "registry.terraform.io/hashicorp/kubernetes" }
  }
}

variable "annotations" {
  type    = map(string)
  default = {}
}

resource "kubernetes_namespace_v1" "tofu" {
  metadata { name = "tofu" }
}

resource "kubernetes_persistent_volume_claim_v1" "data" {
  wait_until_bound = false
  metadata {
    namespace   = kubernetes_namespace_v1.tofu.id
    name        = "data"
    annotations = var.annotations
  }
  spec {
    access_modes = ["ReadWriteOnce"]
    resources { requests = { storage = "64Mi" } }
  }
}

resource "kubernetes_pod_v1" "site" {
  metadata {
    namespace = kubernetes_namespace_v1.tofu.id
    name      = "site"
    labels    = { app = "site" }
  }
  spec {
    termination_grace_period_seconds = 1
    container {
      name    = "main"
      image   = "busybox"
      command = ["httpd", "-f", "-p", "8080", "-h", "/data"]
      volume_mount {
        name       = "data"
        mount_path = "/data"
      }
    }
    volume {
      name = "data"
      persistent_volume_claim { claim_name = kubernetes_persistent_volume_claim_v1.data.metadata[0].name }
    }
  }
}

resource "kubernetes_service_v1" "site" {
  metadata {
    namespace   = kubernetes_namespace_v1.tofu.id
    name        = "site"
    annotations = var.annotations
  }
  spec {
    type     = "LoadBalancer"
    selector = { app = "site" }
    port { port = 8080 }
  }
}

resource "kubernetes_ingress_v1" "site" {
  metadata {
    namespace   = kubernetes_namespace_v1.tofu.id
    name        = "site"
    annotations = var.annotations
  }
  spec {
    ingress_class_name = "gantry"
    rule {
      host = "site.example"
      http {
        path {
          path = "/"
          backend {
            service {
              name = "site"
              port { number = 8080 }
            }
          }
        }
      }
    }
  }
}
