/**
 * What the OpenAPI schema does not say: the smallest valid object of each kind, and the values and
 * combinations of fields that Kubernetes accepts. The generator starts from these, so that about half of its
 * objects are valid and the others have a single fault.
 */
import { apply, patch } from './mutation-cases.ts';
import type { Json } from './servers.ts';

const labels = { app: 'web' };
const podSpec = { containers: [{ name: 'main', image: 'app:1' }] };
const template = { metadata: { labels }, spec: podSpec };
const workload = { spec: { selector: { matchLabels: labels }, template } };
const jobSpec = { template: { spec: { ...podSpec, restartPolicy: 'Never' } } };
const storage = { storage: '1Gi' };
const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: storage } };
const volumeSpec = { accessModes: ['ReadWriteOnce'], capacity: storage };
const rule = { apiGroups: ['example.com'], resources: ['widgets'] };
const operations = { ...rule, apiVersions: ['v1'], operations: ['CREATE'] };
const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' };
const subjects = [{ kind: 'User', name: 'reader' }];
const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
const devices = { devices: { requests: [{ name: 'main', exactly: { deviceClassName: 'gpu' } }] } };
const attributes = { resourceAttributes: { verb: 'get', resource: 'pods' } };
const time = '2024-01-02T03:04:05.000006Z';
const webhook = {
  name: 'check.example.com',
  clientConfig: { service: { namespace: 'default', name: 'hook' } },
  rules: [operations],
  sideEffects: 'None',
  admissionReviewVersions: ['v1'],
};

export interface Surroundings {
  namespace: string;
  /** A certificate signing request, as base64. */
  signingRequest: string;
}

/** Returns valid objects by kind, or by apiVersion and kind, without the fields that all kinds share. */
export function smallestObjects({ namespace, signingRequest }: Surroundings): Record<string, Json[]> {
  const pod = { apiVersion: 'v1', kind: 'Pod', namespace, name: 'web' };
  return {
    Binding: [{ target: { kind: 'Node', name: 'main' } }],
    ConfigMap: [{ data: { main: 'text' } }],
    Endpoints: [{ subsets: [{ addresses: [{ ip: '192.0.2.1' }], ports: [{ port: 80 }] }] }],
    'v1 Event': [{ involvedObject: pod }],
    LimitRange: [{ spec: { limits: [{ type: 'Container' }] } }],
    Namespace: [{}],
    Node: [{}],
    PersistentVolumeClaim: [{ spec: claimSpec }],
    PersistentVolume: [{ spec: { ...volumeSpec, csi: { driver: 'example.com', volumeHandle: 'main' } } }],
    Pod: [
      { spec: podSpec },
      {
        spec: {
          containers: [{ ...podSpec.containers[0], resources: { limits: { cpu: '2', memory: '2Gi' } } }],
          volumes: [{ name: 'main', emptyDir: {} }],
        },
      },
    ],
    PodTemplate: [{ template }],
    ReplicationController: [{ spec: { template } }],
    ResourceQuota: [{ spec: { hard: { pods: '1' } } }],
    Secret: [{ data: { main: 'dGV4dA==' } }],
    ServiceAccount: [{}],
    Service: [
      ...['ClusterIP', 'NodePort', 'LoadBalancer'].map((type) => ({ spec: { type, ports: [{ port: 80 }] } })),
      { spec: { clusterIP: 'None', selector: labels } },
      { spec: { type: 'ExternalName', externalName: 'db.example.com' } },
    ],
    MutatingWebhookConfiguration: [{ webhooks: [webhook] }],
    ValidatingWebhookConfiguration: [{ webhooks: [webhook] }],
    ValidatingAdmissionPolicy: [
      { spec: { matchConstraints: { resourceRules: [operations] }, validations: [{ expression: 'true' }] } },
    ],
    ValidatingAdmissionPolicyBinding: [{ spec: { policyName: 'main', validationActions: ['Deny'] } }],
    MutatingAdmissionPolicy: [apply('Object{}'), patch('[JSONPatch{op: "remove", path: "/spec"}]')].map(
      (one) => ({
        spec: {
          matchConstraints: { resourceRules: [operations] },
          mutations: [one],
          reinvocationPolicy: 'Never',
        },
      }),
    ),
    MutatingAdmissionPolicyBinding: [{ spec: { policyName: 'main' } }],
    CustomResourceDefinition: [
      {
        metadata: { name: 'widgets.example.com' },
        spec: {
          group: 'example.com',
          scope: 'Namespaced',
          names: { plural: 'widgets', kind: 'Widget' },
          versions: [
            { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } },
          ],
        },
      },
    ],
    APIService: [undefined, { namespace: 'default', name: 'main' }].map((service) => ({
      metadata: { name: 'v1.example.org' },
      spec: { group: 'example.org', version: 'v1', groupPriorityMinimum: 100, versionPriority: 10, service },
    })),
    ControllerRevision: [{ revision: 1, data: { main: 'text' } }],
    DaemonSet: [workload],
    Deployment: [workload],
    ReplicaSet: [workload],
    StatefulSet: [workload],
    SelfSubjectReview: [{ metadata: {} }],
    TokenReview: [{ metadata: {}, spec: { token: 'main' } }],
    LocalSubjectAccessReview: [
      { metadata: {}, spec: { user: 'reader', resourceAttributes: { verb: 'get', namespace } } },
    ],
    SelfSubjectAccessReview: [{ metadata: {}, spec: attributes }],
    SelfSubjectRulesReview: [{ metadata: {}, spec: { namespace } }],
    SubjectAccessReview: [{ metadata: {}, spec: { user: 'reader', ...attributes } }],
    HorizontalPodAutoscaler: [{ spec: { scaleTargetRef, maxReplicas: 100 } }],
    CronJob: [{ spec: { schedule: '0 0 * * *', jobTemplate: { spec: jobSpec } } }],
    Job: [{ spec: jobSpec }, { spec: { ...jobSpec, completionMode: 'Indexed', completions: 3 } }],
    CertificateSigningRequest: [
      { spec: { request: signingRequest, signerName: 'example.com/main', usages: ['client auth'] } },
    ],
    Lease: [{}],
    EndpointSlice: [{ addressType: 'IPv4', endpoints: [{ addresses: ['192.0.2.1'] }] }],
    'events.k8s.io/v1 Event': [
      {
        ...{ eventTime: time, type: 'Normal', action: 'Start', reason: 'Started', regarding: pod },
        ...{ reportingController: 'example.com/main', reportingInstance: 'main' },
      },
    ],
    FlowSchema: [{ spec: { priorityLevelConfiguration: { name: 'main' } } }],
    PriorityLevelConfiguration: [
      { spec: { type: 'Limited', limited: { limitResponse: { type: 'Queue', queuing: {} } } } },
    ],
    IngressClass: [{ spec: { controller: 'example.com/main' } }],
    Ingress: [{ spec: { defaultBackend: { service: { name: 'web', port: { number: 80 } } } } }],
    IPAddress: [
      { metadata: { name: '192.0.2.1' }, spec: { parentRef: { resource: 'services', name: 'web' } } },
    ],
    NetworkPolicy: [{ spec: {} }],
    ServiceCIDR: [{ spec: { cidrs: ['192.0.2.0/24'] } }],
    RuntimeClass: [{ handler: 'main' }],
    PodDisruptionBudget: [{ spec: { selector: { matchLabels: labels } } }],
    ClusterRoleBinding: [{ roleRef, subjects }],
    ClusterRole: [{ rules: [{ ...rule, verbs: ['get'] }] }],
    RoleBinding: [{ roleRef, subjects }],
    Role: [{ rules: [{ ...rule, verbs: ['get'] }] }],
    DeviceClass: [{ spec: {} }],
    ResourceClaim: [{ spec: devices }],
    ResourceClaimTemplate: [{ spec: { spec: devices } }],
    ResourceSlice: [
      {
        spec: {
          driver: 'example.com',
          nodeName: 'main',
          pool: { name: 'main', generation: 1, resourceSliceCount: 1 },
        },
      },
    ],
    PriorityClass: [{ value: 10 }],
    CSIDriver: [{ spec: {} }],
    CSINode: [{ spec: { drivers: [] } }],
    CSIStorageCapacity: [{ storageClassName: 'main' }],
    StorageClass: [{ provisioner: 'example.com/main' }],
    VolumeAttachment: [
      { spec: { attacher: 'example.com', nodeName: 'main', source: { persistentVolumeName: 'main' } } },
    ],
    VolumeAttributesClass: [{ driverName: 'example.com', parameters: { main: 'text' } }],
  };
}

/** The fields that a type needs beyond those that its schema requires. `a|b` means exactly one of them. */
export const neededFields: Record<string, string> = {
  AppArmorProfile: 'type',
  ClusterTrustBundleProjection: 'name|signerName',
  ConfigMapEnvSource: 'name',
  ConfigMapKeySelector: 'name',
  ConfigMapProjection: 'name',
  ConfigMapVolumeSource: 'name',
  Container: 'image',
  DeviceAttribute: 'bool|int|string|version',
  DeviceClaimConfiguration: 'opaque',
  DeviceClassConfiguration: 'opaque',
  DeviceConstraint: 'matchAttribute|distinctAttribute',
  DeviceRequest: 'exactly|firstAvailable',
  DeviceSelector: 'cel',
  DownwardAPIVolumeFile: 'fieldRef|resourceFieldRef',
  EndpointSubset: 'addresses',
  EnvFromSource: 'configMapRef|secretRef',
  EnvVarSource: 'fieldRef|configMapKeyRef|fileKeyRef|resourceFieldRef|secretKeyRef',
  EphemeralVolumeSource: 'volumeClaimTemplate',
  ExecAction: 'command',
  FCVolumeSource: 'wwids|targetWWNs',
  FlockerVolumeSource: 'datasetName|datasetUUID',
  HTTPIngressPath: 'path',
  IngressBackend: 'service|resource',
  IngressServiceBackend: 'port',
  LifecycleHandler: 'exec|httpGet|sleep|tcpSocket',
  LocalObjectReference: 'name',
  MetricTarget: 'averageValue|value|averageUtilization',
  NamedRuleWithOperations: 'apiGroups apiVersions operations resources',
  NetworkPolicyPeer: 'podSelector|namespaceSelector|ipBlock',
  ParamKind: 'apiVersion kind',
  ParamRef: 'name|selector parameterNotFoundAction',
  PersistentVolumeClaimSpec: 'accessModes resources',
  PersistentVolumeSpec:
    'accessModes capacity csi|awsElasticBlockStore|azureDisk|azureFile|cephfs|cinder|fc|flexVolume|flocker|' +
    'gcePersistentDisk|glusterfs|hostPath|iscsi|local|nfs|photonPersistentDisk|portworxVolume|quobyte|rbd|' +
    'scaleIO|storageos|vsphereVolume',
  PodDNSConfigOption: 'name',
  PodFailurePolicyRule: 'onPodConditions|onExitCodes',
  PodResourceClaim: 'resourceClaimName|resourceClaimTemplateName',
  PolicyRule: 'apiGroups resources',
  Probe: 'exec|httpGet|tcpSocket|grpc',
  ResourceFieldSelector: 'containerName',
  RuleWithOperations: 'apiGroups apiVersions operations resources',
  SecretEnvSource: 'name',
  SecretKeySelector: 'name',
  SecretProjection: 'name',
  SecretReference: 'name namespace',
  SecretVolumeSource: 'secretName',
  ServiceBackendPort: 'number|name',
  SubjectAccessReviewSpec: 'resourceAttributes|nonResourceAttributes',
  SelfSubjectAccessReviewSpec: 'resourceAttributes|nonResourceAttributes',
  SuccessPolicyRule: 'succeededCount|succeededIndexes',
  Toleration: 'key',
  Volume:
    'emptyDir|awsElasticBlockStore|azureDisk|azureFile|cephfs|cinder|configMap|csi|downwardAPI|ephemeral|fc|' +
    'flexVolume|flocker|gcePersistentDisk|gitRepo|glusterfs|hostPath|image|iscsi|nfs|persistentVolumeClaim|' +
    'photonPersistentDisk|portworxVolume|projected|quobyte|rbd|scaleIO|secret|storageos|vsphereVolume',
  VolumeAttachmentSource: 'persistentVolumeName|inlineVolumeSpec',
  VolumeNodeAffinity: 'required',
  VolumeProjection: 'secret|clusterTrustBundle|configMap|downwardAPI|podCertificate|serviceAccountToken',
  VolumeResourceRequirements: 'requests',
  WebhookClientConfig: 'service|url',
};

/**
 * Usual values of text fields, by a pattern for `Type.field`. The first matching row applies, and its first
 * value fills a required field. Other text fields get `main`.
 */
export const usualTexts: [RegExp, string[]][] = [
  [/^(Label|Field)SelectorRequirement\.operator/, ['Exists', 'In', 'NotIn', 'DoesNotExist']],
  [/^(NodeSelector|ScopedResourceSelector)Requirement\.operator/, ['Exists', 'In', 'NotIn', 'Gt']],
  [/^ContainerRestartRuleOnExitCodes\.operator/, ['In', 'NotIn']],
  [/^ContainerRestartRule\.action/, ['Restart']],
  [/^ContainerResizePolicy\.resourceName|ResourceMetricSource\.name/, ['cpu', 'memory']],
  [/^ContainerResizePolicy\.restartPolicy/, ['NotRequired', 'RestartContainer']],
  [/Container\.restartPolicy/, ['Always', 'Never', 'OnFailure']],
  [/^(Container|EphemeralContainer)\.name/, ['extra', 'main']],
  [/^ResourceFieldSelector\.resource/, ['limits.cpu', 'requests.memory', 'limits.ephemeral-storage']],
  [
    /^ObjectFieldSelector\.fieldPath/,
    ['metadata.name', "metadata.labels['app']", 'spec.nodeName', 'status.podIPs'],
  ],
  [
    /^(HTTP\w+|HostPathVolumeSource|\w*NFS\w+|LocalVolumeSource|ServiceReference|NonResource\w+)\.path/,
    ['/data'],
  ],
  [/\.(mountPath|devicePath|workingDir|terminationMessagePath|nonResourceURLs)/, ['/data']],
  [/\.(jsonPath|specReplicasPath)/, ['.spec.size']],
  [/\.(statusReplicasPath|labelSelectorPath)/, ['.status.size']],
  [/^Sysctl\.name/, ['kernel.shm_rmid_forced', 'net/ipv4/tcp_syncookies']],
  [/^PodOS\.name/, ['linux', 'windows']],
  [/^LimitRangeItem\.type/, ['Container', 'Pod', 'PersistentVolumeClaim']],
  [/^Secret\.type/, ['Opaque', 'kubernetes.io/tls', 'kubernetes.io/basic-auth', 'example.com/main']],
  [/^Event\.type/, ['Normal', 'Warning']],
  [/^MetricSpec\.type|^MetricStatus\.type/, ['Resource', 'Pods', 'Object', 'External', 'ContainerResource']],
  [/^MetricTarget\.type/, ['AverageValue', 'Value', 'Utilization']],
  [/^HPAScalingPolicy\.type/, ['Pods', 'Percent']],
  [
    /^JSONSchemaProps\.type|ColumnDefinition\.type/,
    ['string', 'integer', 'object', 'array', 'boolean', 'number'],
  ],
  [/^(FlowDistinguisherMethod)\.type/, ['ByUser', 'ByNamespace']],
  [/^(LimitResponse|PriorityLevelConfigurationSpec)\.type/, ['Reject', 'Queue', 'Limited', 'Exempt']],
  [/^Subject\.kind/, ['User', 'Group', 'ServiceAccount']],
  [/^RoleRef\.kind/, ['ClusterRole', 'Role']],
  [/^(RoleRef|Subject)\.apiGroup/, ['rbac.authorization.k8s.io']],
  [/^Typed\w+Reference\.kind/, ['PersistentVolumeClaim', 'Widget']],
  [/Condition\w*\.type|\.conditionType/, ['Ready', 'example.com/main']],
  [/Condition\w*\.status/, ['True', 'False', 'Unknown']],
  [/\.reason$/, ['Started']],
  [/\.kind$|\.listKind$/, ['Widget']],
  [/\.apiVersions?$|\.version$|ReviewVersions$/, ['v1', 'example.com/v1']],
  [/\.(apiGroups?|group|driver|driverName|attacher)$/, ['example.com']],
  [/\.(finalizers|signerName|managedBy|loadBalancerClass|provisioner|controller)$/, ['example.com/main']],
  [/\.(extendedResourceName|matchAttribute|distinctAttribute)$/, ['example.com/main']],
  [/\.(ip|ips|hostIP|podIP|loadBalancerIP|externalIPs|nameservers|addresses)$/, ['192.0.2.1', '2001:db8::1']],
  [/\.clusterIPs?$/, ['10.96.0.77', 'None', '192.0.2.1']],
  [
    /\.(cidrs?|podCIDRs?|loadBalancerSourceRanges|except)$/,
    ['192.0.2.0/24', '192.0.2.0/25', '2001:db8::/64'],
  ],
  [/\.(host|hosts|externalName|searches)$/, ['web.example.com', '*.example.com']],
  [/\.image$|\.reference$/, ['app:1', 'app', 'app:latest']],
  [/^ApplyConfiguration\.expression/, ['Object{}', 'Object{spec: Object.spec{size: 1}}', 'true']],
  [/^JSONPatch\.expression/, ['[JSONPatch{op: "remove", path: "/spec"}]', 'Object{}']],
  [/^Mutation\.patchType/, ['ApplyConfiguration', 'JSONPatch']],
  [/\.(expression|rule)$/, ['true', 'object.metadata.name == "main"', '1 +']],
  [/\.(messageExpression|valueExpression)$/, ['"text"', 'true']],
  [/\.schedule$/, ['*/5 * * * *', '@daily', 'TZ=UTC 0 0 * * *', '0 0 30 2 *']],
  [/\.timeZone$/, ['Europe/Berlin', 'UTC', 'Local']],
  [/Indexes$/, ['0', '0-1', '0,2']],
  [/\.medium$/, ['Memory', 'HugePages']],
  [/\.verbs?$/, ['get', '*']],
  [/\.resources$/, ['widgets', 'widgets/status']],
  [/\.(add|drop)$/, ['NET_ADMIN', 'ALL', 'CAP_SYS_ADMIN']],
  [/\.iqn$|\.initiatorName$/, ['iqn.2001-04.com.example:main']],
  [/\.diskURI$/, ['https://disks.invalid/main.vhd']],
  [/\.registry$/, ['quobyte.invalid:7861']],
  [/\.scope$/, ['Namespaced', 'Cluster', 'Namespace', '*']],
  [/\.recursiveReadOnly$/, ['Disabled', 'IfPossible', 'Enabled']],
  [/\.seLinuxChangePolicy$/, ['Recursive', 'MountOption']],
  [/\.trafficDistribution$/, ['PreferClose', 'PreferSameNode', 'PreferSameZone']],
  [/\.(whenDeleted|whenScaled)$/, ['Retain', 'Delete']],
  [/\.selectPolicy$/, ['Max', 'Min', 'Disabled']],
  [/\.parameterNotFoundAction$/, ['Allow', 'Deny']],
  [/\.reinvocationPolicy$/, ['Never', 'IfNeeded']],
  [/\.fsGroupPolicy$/, ['File', 'None']],
  [/\.volumeLifecycleModes$/, ['Persistent', 'Ephemeral']],
  [/\.allocationMode$/, ['ExactCount', 'All']],
  [/\.ipMode$/, ['VIP', 'Proxy']],
  [/\.strategy$/, ['None', 'Webhook', 'OldestEmulationVersion']],
  [/\.x-kubernetes-list-type$/, ['atomic', 'set', 'map']],
  [/\.x-kubernetes-map-type$/, ['atomic', 'granular']],
  [/\.uid$/, ['6f1c1c5e-0000-4000-8000-000000000001']],
];
