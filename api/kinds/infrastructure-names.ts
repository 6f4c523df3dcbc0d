/**
 * The names and traits of the kinds for gateways, networking, storage, devices, flow control, certificates and
 * runtime classes. names.ts merges them with the other kinds.
 */
import { appConfig, basic, declareKind, editable, type NetworkTrait, readOnly, returned } from './traits.ts';

const namespaced = { version: 'v1', namespaced: true } as const;
const clusterWide = { version: 'v1', namespaced: false } as const;
const networking = { ...namespaced, group: 'networking.k8s.io' } as const;
const storage = { ...clusterWide, group: 'storage.k8s.io' } as const;
const snapshots = { ...clusterWide, group: 'snapshot.storage.k8s.io' } as const;
const devices = { ...namespaced, group: 'resource.k8s.io' } as const;
const flowControl = { ...clusterWide, group: 'flowcontrol.apiserver.k8s.io' } as const;
const gateways = { ...namespaced, group: 'gateway.networking.k8s.io', categories: ['gateway-api'] } as const;

const driver = { ...basic, ...returned } as const;
const routing = { ...appConfig, roles: editable('status') } as const;
const serving = { ...routing, member: 'serving' } as const;
const route = (forwards: Required<NetworkTrait>['forwards']) =>
  ({ ...serving, health: 'route', network: { type: 'Route', forwards } }) as const;

export const infrastructureNames = {
  GatewayClass: declareKind(
    'GatewayClass',
    { ...gateways, namespaced: false, shortNames: ['gc'] },
    { ...basic, roles: readOnly() },
  ),
  Gateway: declareKind(
    'Gateway',
    { ...gateways, shortNames: ['gtw'] },
    { ...serving, health: 'gateway', network: { type: 'Gateway' } },
  ),
  HTTPRoute: declareKind('HTTPRoute', gateways, route('HTTP')),
  GRPCRoute: declareKind('GRPCRoute', gateways, route('gRPC')),
  ReferenceGrant: declareKind('ReferenceGrant', { ...gateways, shortNames: ['refgrant'] }, routing),
  TCPRoute: declareKind('TCPRoute', gateways, route('TCP')),
  TLSRoute: declareKind('TLSRoute', gateways, route('TLS')),
  Ingress: declareKind(
    'Ingress',
    { ...networking, shortNames: ['ing'] },
    { ...serving, health: 'ingress', network: { type: 'Ingress', forwards: 'HTTP' } },
  ),
  IngressClass: declareKind('IngressClass', { ...networking, namespaced: false }, basic),
  NetworkPolicy: declareKind('NetworkPolicy', { ...networking, shortNames: ['netpol'] }, appConfig),
  ServiceCIDR: declareKind('ServiceCIDR', { ...networking, namespaced: false }, basic),
  IPAddress: declareKind('IPAddress', { ...networking, namespaced: false, shortNames: ['ip'] }, basic),
  CSINode: declareKind('CSINode', storage, driver),
  CSIDriver: declareKind('CSIDriver', storage, driver),
  VolumeAttachment: declareKind('VolumeAttachment', storage, driver),
  CSIStorageCapacity: declareKind('CSIStorageCapacity', { ...storage, namespaced: true }, basic),
  VolumeAttributesClass: declareKind('VolumeAttributesClass', { ...storage, shortNames: ['vac'] }, driver),
  // No short name `vs`, which would take the name from the VirtualServices of clusters that run Istio.
  VolumeSnapshot: declareKind(
    'VolumeSnapshot',
    { ...snapshots, namespaced: true },
    { ...basic, holds: 'data', health: 'snapshot', roles: editable('status') },
  ),
  VolumeSnapshotContent: declareKind(
    'VolumeSnapshotContent',
    { ...snapshots, shortNames: ['vsc', 'vscs'] },
    { ...basic, holds: 'data' },
  ),
  VolumeSnapshotClass: declareKind(
    'VolumeSnapshotClass',
    { ...snapshots, shortNames: ['vsclass', 'vsclasses'] },
    { ...basic, roles: readOnly() },
  ),
  ResourceClaim: declareKind('ResourceClaim', devices, { ...driver, roles: editable('status') }),
  ResourceClaimTemplate: declareKind('ResourceClaimTemplate', devices, { ...driver, roles: editable() }),
  ResourceSlice: declareKind('ResourceSlice', { ...devices, namespaced: false }, driver),
  DeviceClass: declareKind('DeviceClass', { ...devices, namespaced: false }, driver),
  FlowSchema: declareKind('FlowSchema', flowControl, basic),
  PriorityLevelConfiguration: declareKind('PriorityLevelConfiguration', flowControl, basic),
  CertificateSigningRequest: declareKind(
    'CertificateSigningRequest',
    { ...clusterWide, group: 'certificates.k8s.io', shortNames: ['csr'] },
    { ...basic, health: 'signingRequest', history: false },
  ),
  RuntimeClass: declareKind(
    'RuntimeClass',
    { ...clusterWide, group: 'node.k8s.io' },
    { ...basic, affectsScheduling: true },
  ),
} as const;
