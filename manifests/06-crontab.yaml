# A custom resource: the CronTab from the Kubernetes documentation, and one object of that kind.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: crontabs.stable.example.com
spec:
  group: stable.example.com
  scope: Namespaced
  names:
    plural: crontabs
    singular: crontab
    kind: CronTab
    shortNames: [ct]
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          description: Runs an image now and then.
          properties:
            spec:
              type: object
              description: What to run, and when.
              required: [cronSpec, image]
              properties:
                cronSpec:
                  type: string
                  description: When to run.
                  pattern: '^(\d+|\*)(/\d+)?(\s+(\d+|\*)(/\d+)?){4}$'
                image:
                  type: string
                  description: What to run.
                replicas:
                  type: integer
                  description: How many to run at once.
                  minimum: 1
                  maximum: 10
                  default: 1
              x-kubernetes-validations:
                - rule: "self.replicas == 1 || self.image != 'my-single-image'"
                  message: this image runs alone
            status:
              type: object
              properties:
                replicas: {type: integer}
                labelSelector: {type: string}
      additionalPrinterColumns:
        - {name: Spec, type: string, description: When to run., jsonPath: .spec.cronSpec}
        - {name: Replicas, type: integer, description: How many to run at once., jsonPath: .spec.replicas}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
      subresources:
        status: {}
        scale:
          specReplicasPath: .spec.replicas
          statusReplicasPath: .status.replicas
          labelSelectorPath: .status.labelSelector
---
apiVersion: stable.example.com/v1
kind: CronTab
metadata:
  name: my-new-cron-object
spec:
  cronSpec: "* * * * */5"
  image: my-awesome-cron-image
