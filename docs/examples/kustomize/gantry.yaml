# Kustomize configuration for Gantry's kinds, to use along with their OpenAPI schema. In kustomization.yaml:
#
#   configurations: [gantry.yaml]
#   openapi: {path: openapi.json}     # kubectl get --raw /openapi/v2 > openapi.json

# Labels with includeSelectors are added to Service selectors, so they must also be added to task templates.
commonLabels:
  - {group: gantry.dev, kind: Job, path: spec/template/metadata/labels, create: true}
  - {group: gantry.dev, kind: CronJob, path: spec/jobTemplate/spec/template/metadata/labels, create: true}
  - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/metadata/labels, create: true}

replicas:
  - {group: gantry.dev, kind: Job, path: spec/replicas, create: true}

# Update references to objects that kustomize renames (namePrefix, generators).
nameReference:
  - kind: Queue
    group: gantry.dev
    fieldSpecs:
      - {group: gantry.dev, kind: Job, path: spec/queue}
      - {group: gantry.dev, kind: CronJob, path: spec/jobTemplate/spec/queue}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/queue}
  - kind: ConfigMap
    version: v1
    fieldSpecs:
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/initContainers/envFrom/configMapRef/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/initContainers/env/valueFrom/configMapKeyRef/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/containers/envFrom/configMapRef/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/containers/env/valueFrom/configMapKeyRef/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/volumes/configMap/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/volumes/projected/sources/configMap/name}
  - kind: Secret
    version: v1
    fieldSpecs:
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/initContainers/envFrom/secretRef/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/initContainers/env/valueFrom/secretKeyRef/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/containers/envFrom/secretRef/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/containers/env/valueFrom/secretKeyRef/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/volumes/secret/secretName}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/volumes/projected/sources/secret/name}
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/imagePullSecrets/name}
  - kind: ServiceAccount
    version: v1
    fieldSpecs:
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/serviceAccountName}
  - kind: PersistentVolumeClaim
    version: v1
    fieldSpecs:
      - {group: gantry.dev, kind: Workflow, path: spec/steps/job/template/spec/volumes/persistentVolumeClaim/claimName}
