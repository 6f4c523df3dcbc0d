/**
 * The names of the kinds for gateways, networking, storage, devices, flow control, certificates and runtime
 * classes. names.ts merges them with the names of the other kinds.
 */

const networking = {
  group: 'networking.k8s.io',
  version: 'v1',
  namespaced: true,
  shortNames: [],
  categories: [],
} as const;
const storage = {
  group: 'storage.k8s.io',
  version: 'v1',
  namespaced: false,
  shortNames: [],
  categories: [],
} as const;
const snapshots = { ...storage, group: 'snapshot.storage.k8s.io' } as const;
const devices = { ...storage, group: 'resource.k8s.io', namespaced: true } as const;
const flowControl = { ...storage, group: 'flowcontrol.apiserver.k8s.io' } as const;
const gateways = {
  group: 'gateway.networking.k8s.io',
  version: 'v1',
  namespaced: true,
  shortNames: [],
  categories: ['gateway-api'],
} as const;
export const infrastructureNames = {
  GatewayClass: {
    ...gateways,
    kind: 'GatewayClass',
    plural: 'gatewayclasses',
    singular: 'gatewayclass',
    namespaced: false,
    shortNames: ['gc'],
  },
  Gateway: { ...gateways, kind: 'Gateway', plural: 'gateways', singular: 'gateway', shortNames: ['gtw'] },
  HTTPRoute: { ...gateways, kind: 'HTTPRoute', plural: 'httproutes', singular: 'httproute' },
  GRPCRoute: { ...gateways, kind: 'GRPCRoute', plural: 'grpcroutes', singular: 'grpcroute' },
  ReferenceGrant: {
    ...gateways,
    kind: 'ReferenceGrant',
    plural: 'referencegrants',
    singular: 'referencegrant',
    shortNames: ['refgrant'],
  },
  TCPRoute: { ...gateways, kind: 'TCPRoute', plural: 'tcproutes', singular: 'tcproute' },
  TLSRoute: { ...gateways, kind: 'TLSRoute', plural: 'tlsroutes', singular: 'tlsroute' },
  Ingress: { ...networking, kind: 'Ingress', plural: 'ingresses', singular: 'ingress', shortNames: ['ing'] },
  IngressClass: {
    ...networking,
    kind: 'IngressClass',
    plural: 'ingressclasses',
    singular: 'ingressclass',
    namespaced: false,
  },
  NetworkPolicy: {
    ...networking,
    kind: 'NetworkPolicy',
    plural: 'networkpolicies',
    singular: 'networkpolicy',
    shortNames: ['netpol'],
  },
  ServiceCIDR: {
    ...networking,
    kind: 'ServiceCIDR',
    plural: 'servicecidrs',
    singular: 'servicecidr',
    namespaced: false,
  },
  IPAddress: {
    ...networking,
    kind: 'IPAddress',
    plural: 'ipaddresses',
    singular: 'ipaddress',
    namespaced: false,
    shortNames: ['ip'],
  },
  CSINode: { ...storage, kind: 'CSINode', plural: 'csinodes', singular: 'csinode' },
  CSIDriver: { ...storage, kind: 'CSIDriver', plural: 'csidrivers', singular: 'csidriver' },
  VolumeAttachment: {
    ...storage,
    kind: 'VolumeAttachment',
    plural: 'volumeattachments',
    singular: 'volumeattachment',
  },
  CSIStorageCapacity: {
    ...storage,
    kind: 'CSIStorageCapacity',
    plural: 'csistoragecapacities',
    singular: 'csistoragecapacity',
    namespaced: true,
  },
  VolumeAttributesClass: {
    ...storage,
    kind: 'VolumeAttributesClass',
    plural: 'volumeattributesclasses',
    singular: 'volumeattributesclass',
    shortNames: ['vac'],
  },
  VolumeSnapshot: {
    ...snapshots,
    kind: 'VolumeSnapshot',
    plural: 'volumesnapshots',
    singular: 'volumesnapshot',
    // Not `vs`, which would take the name from the VirtualServices of clusters that run Istio.
    shortNames: [],
    namespaced: true,
  },
  VolumeSnapshotContent: {
    ...snapshots,
    kind: 'VolumeSnapshotContent',
    plural: 'volumesnapshotcontents',
    singular: 'volumesnapshotcontent',
    shortNames: ['vsc', 'vscs'],
  },
  VolumeSnapshotClass: {
    ...snapshots,
    kind: 'VolumeSnapshotClass',
    plural: 'volumesnapshotclasses',
    singular: 'volumesnapshotclass',
    shortNames: ['vsclass', 'vsclasses'],
  },
  ResourceClaim: { ...devices, kind: 'ResourceClaim', plural: 'resourceclaims', singular: 'resourceclaim' },
  ResourceClaimTemplate: {
    ...devices,
    kind: 'ResourceClaimTemplate',
    plural: 'resourceclaimtemplates',
    singular: 'resourceclaimtemplate',
  },
  ResourceSlice: {
    ...devices,
    kind: 'ResourceSlice',
    plural: 'resourceslices',
    singular: 'resourceslice',
    namespaced: false,
  },
  DeviceClass: {
    ...devices,
    kind: 'DeviceClass',
    plural: 'deviceclasses',
    singular: 'deviceclass',
    namespaced: false,
  },
  FlowSchema: { ...flowControl, kind: 'FlowSchema', plural: 'flowschemas', singular: 'flowschema' },
  PriorityLevelConfiguration: {
    ...flowControl,
    kind: 'PriorityLevelConfiguration',
    plural: 'prioritylevelconfigurations',
    singular: 'prioritylevelconfiguration',
  },
  CertificateSigningRequest: {
    ...storage,
    group: 'certificates.k8s.io',
    kind: 'CertificateSigningRequest',
    plural: 'certificatesigningrequests',
    singular: 'certificatesigningrequest',
    shortNames: ['csr'],
  },
  RuntimeClass: {
    ...storage,
    group: 'node.k8s.io',
    kind: 'RuntimeClass',
    plural: 'runtimeclasses',
    singular: 'runtimeclass',
  },
} as const;
