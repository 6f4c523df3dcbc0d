/**
 * Every tolerated difference between the responses of Gantry and kube-apiserver. The list has at most 15
 * entries, and docs/reference/api-differences.md is generated from it. Remove a difference from Gantry instead
 * of adding it here, unless it is a deliberate security default or released programs may rely on it.
 */
import type { Mismatch } from './responses.ts';
import type { Json } from './servers.ts';

export interface Difference extends Mismatch {
  /** The apiVersion and the kind, such as `apps/v1 Deployment`. */
  kind: string;
  /** The request, such as `create` or `merge patch`. */
  step: string;
  /** Kubernetes' response as JSON text, if it refused the request, and otherwise empty. */
  refusal: string;
  /** The field that the generator changed for this request, and its value. Empty if it changed none. */
  field: string;
  value: Json;
  /** The object that the request asked for. */
  object: Json;
  /** The earlier writes of this object, each with its change and Kubernetes' status code. */
  history: string[];
  /** The differences in the earlier responses about this object. */
  earlier: Mismatch[];
}

export interface Tolerance {
  difference: string;
  reason: string;
  covers(difference: Difference): boolean;
}

/** Returns the field of a cause without indexes and keys. Kubernetes names some fields as its internal types do. */
function pathOf({ field = '' }: Json): string {
  return `${field}.`
    .replaceAll(/\[[^\]]*\]/g, '')
    .replace(/^spec\.validation\./, 'spec.versions.schema.')
    .replace(/^spec\.(subresources|additionalPrinterColumns|selectableFields)\./, 'spec.versions.$1.')
    .replace(/^metadata\.taints\./, 'spec.taints.')
    .replace(/^spec\.LoadBalancerSourceRanges\./, 'spec.loadBalancerSourceRanges.')
    .replace(/^spec\.attachedRequired\./, 'spec.attachRequired.')
    .replace(/^spec\.persistentvolumesource\.|^(volumeMode|nodeAffinity)\./, 'spec.')
    .replace(/^status\.podIPs\./, 'status.podIP.')
    .replace(/^spec\.spec\./, 'spec.')
    .replace(/^metadata\.nodeSwapStatus\./, 'status.nodeInfo.swap.')
    .replace(/^status\.Phase\./, 'status.phase.')
    .replace(/^overhead\.limits\./, 'overhead.podFixed.')
    .replace('.downwardAPI.items.', '.downwardAPI.')
    .replace('.persistentDisk.', '.gcePersistentDisk.');
}

/** Whether two causes name the same field, one inside the other, or two fields of the same nested object. */
function nameSamePlace(one: Json, other: Json): boolean {
  const [first, second] = [pathOf(one), pathOf(other)];
  const parentOf = (path: string): string => path.replace(/(?<=\..+\.)[^.]+\.$/, '');
  return first.startsWith(parentOf(second)) || second.startsWith(parentOf(first));
}

/** Matches the errors that Kubernetes gives before it validates, because it cannot decode the request. */
const undecodable =
  /cannot unmarshal|parsing time|illegal base64|quantities must match|unable to parse quantity|cannot (convert|restore)|unrecognized type|JSON schema expected|failed to create typed patch object|"field":"patch"/;

/** The fields of a Pod that Kubernetes 1.34 drops, because their feature gates are off by default. */
const gatedPodFields =
  /"(hostnameOverride|stopSignal|podCertificate|clusterTrustBundle|fileKeyRef|restartPolicyRules|terminatingReplicas|allocatedResourcesStatus|extendedResourceClaimStatus)"|"image":\{/;

/** The fields that both servers accept, but do not store. */
const droppedFields =
  /preferredHolder|spec\.strategy=|configSource|status\.config\b|deprecatedTopology|extendedResourceName|sharedCounters|consumesCounters|\bbind(ing\w*Conditions|sToNode)|allowMultipleAllocations|requestPolicy|(exactly|firstAvailable\[\])\.capacity|perDeviceNodeSelection|devices\[\]\.(taints|node|allNodes)/;

const hasPods = (kind: string): boolean =>
  /^(v1 (Pod|PodTemplate|ReplicationController)$|apps\/v1 |batch\/v1 )/.test(kind);

/** Whether the servers disagree about accepting the request, or about the reason to refuse it. */
const isVerdict = (at: string): boolean => at === 'HTTP status' || at === 'details.causes';

/** Whether the servers disagree about whether a write has changed the object. */
const showsChange = (at: string): boolean => /^events$|\.generation$|\/Apply\/\.time$/.test(at);

function podSpecOf({ spec, template }: Json): Json {
  return (spec?.jobTemplate?.spec?.template ?? spec?.template ?? template)?.spec ?? spec ?? {};
}

function containersOf(object: Json): Json[] {
  return ['containers', 'initContainers'].flatMap((list) => podSpecOf(object)[list] ?? []);
}

const isUpdateEntry = ({ at }: Mismatch): boolean => /metadata\.managedFields\.[^.]*\/Update\//.test(at);

/** Whether only one server reports a conflict over a field, after the servers had disagreed about its owner. */
function isConflictOfUpdateEntry({ at, step, earlier, kubernetes, gantry, refusal }: Difference): boolean {
  if (!step.startsWith('apply') || !isVerdict(at)) return false;
  const conflictsIn = (value: Json): string[] =>
    at === 'HTTP status'
      ? (/^409 /.test(value) ? value : '').split(/\n- |: (?=\.)/).slice(1)
      : (value ?? []).map(({ field }: Json) => field);
  const [theirs, ours] = [conflictsIn(kubernetes), conflictsIn(gantry)];
  const disputed = [...theirs, ...ours].filter((path) => !theirs.includes(path) || !ours.includes(path));
  const entries = JSON.stringify(earlier.filter(isUpdateEntry));
  const lastField = (path: string) => /(\w+)(\[.*\])?$/m.exec(path)?.[1];
  // Kubernetes gives the fields of an object without entries to this manager.
  if (refusal.includes('before-first-apply')) return true;
  return disputed.length > 0 && disputed.every((path) => entries.includes(`f:${lastField(path)}`));
}

const mergeKeys = [
  'uid',
  'mountPath',
  'devicePath',
  'containerPort',
  'port',
  'name',
  'topologyKey',
  'ip',
  'type',
];

/** Whether a list in the value has two items with the same merge key. */
function repeatsKey(value: Json): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const keyOf = (item: Json) => mergeKeys.map((key) => item?.[key]).find((key) => key !== undefined);
  const keys = Array.isArray(value) ? value.map(keyOf).filter((key) => key !== undefined) : [];
  return new Set(keys).size < keys.length || Object.values(value).some(repeatsKey);
}

function isAccident({ kind, at, step, field, value, object, refusal, history, gantry }: Difference): boolean {
  const writes = [...history, `${step} ${field}=${JSON.stringify(value)}`].join('\n');
  const hasEmptyValue = /=(\[\]|\{\}|null|undefined)( \(|$)|"parameters":\{\}/m.test(
    `${writes}\n${JSON.stringify(object)}`,
  );
  const isManaged = at.includes('.managedFields.');
  if (refusal.includes('"code":500'))
    return (
      at === 'HTTP status' && (/^4/.test(gantry) || /merge key|key fields|duplicate entries/.test(refusal))
    );
  return (
    (/^(strategic patch|apply|create by apply)$/.test(step) && value === 2 ** 31 && isVerdict(at)) ||
    (hasEmptyValue && /claims may not be set|(parameters|[dD]ata): Forbidden/.test(refusal)) ||
    at === 'events without a change' ||
    (showsChange(at) && /=(\[\]|\{\}|"")|\[\]=undefined/.test(writes)) ||
    (isManaged && !step.includes('apply') && JSON.stringify(value) === '[]') ||
    (droppedFields.test(field) && refusal.includes('field is immutable')) ||
    (refusal.includes('conflict') && /("[^"]+"),\1\]/.test(writes)) ||
    (kind === 'v1 LimitRange' && refusal === '' && gantry?.includes?.('name or generateName is required')) ||
    ((showsChange(at) || isManaged || step === 'apply another') &&
      droppedFields.test(`${writes} ${JSON.stringify(object)}`)) ||
    (isManaged && (object.secrets ?? []).some((one: Json) => !one?.name)) ||
    (refusal === '' &&
      !step.startsWith('create') &&
      /^422 .* metadata\.(generateName|finalizers\[\d\]): /.test(gantry)) ||
    (kind.endsWith('ServiceCIDR') && step !== 'status' && /^status\b|\.f:status\b/.test(at)) ||
    (at === 'spec.internalTrafficPolicy' &&
      object.spec?.type === 'ExternalName' &&
      /^(status|delete)/.test(step))
  );
}

export const tolerated: Tolerance[] = [
  {
    difference:
      'The text of an error or a warning differs, and so can the number and the reasons of its causes. The status code and the reason are the same, and if Kubernetes names fields, at least one cause names the same field or one beside it. An apply with a wrong name or namespace is refused before its conflicts are checked.',
    reason: "Gantry's messages say what to do next, and leave out errors that only follow from another.",
    covers: ({ at, refusal, kubernetes, gantry }) =>
      refusal !== '' &&
      (at === 'message' ||
        (at === 'HTTP status' && /^409 /.test(kubernetes) && /^400 the name.* does not match/.test(gantry)) ||
        (at.startsWith('details') && kubernetes === undefined) ||
        (at === 'details.causes' &&
          kubernetes?.some((theirs: Json) => gantry?.some((ours: Json) => nameSamePlace(theirs, ours))))),
  },
  {
    difference:
      'A value of the wrong type or form is refused with 422 and the path of its field, where Kubernetes responds with 400, or with 500 to an apply. In a field that the request cannot set, such as `status` in a create, it is ignored. An apply follows `fieldValidation` for unknown fields.',
    reason:
      'Released programs show the line of the field from these errors. A typed client cannot send such a value.',
    covers: ({ at, kind, refusal, gantry, field, step }) => {
      if (!undecodable.test(refusal)) return false;
      if (at !== 'HTTP status' || gantry.startsWith('4')) return true;
      const isIgnored =
        step !== 'status' && /^(status|metadata\.(generation|deletion\w+|namespace))\b/.test(field);
      const isDropped =
        droppedFields.test(field) || (kind.endsWith('SigningRequest') && field.startsWith('spec'));
      return isIgnored || isDropped || /field not declared in schema/.test(refusal);
    },
  },
  {
    difference:
      'Every object has a `metadata.generation`, which a client cannot set. Kubernetes keeps one only for some kinds, and does not increase it when a CRD is deleted.',
    reason: 'Released programs may use it to notice a change.',
    covers: ({ at, kubernetes, kind, step, object, refusal }) =>
      object.metadata?.generation === undefined
        ? at === 'metadata.generation' &&
          (kubernetes === undefined || (kind.endsWith('Definition') && step.startsWith('delete')))
        : showsChange(at) || refusal.includes('metadata.generation: Invalid'),
  },
  {
    difference:
      'In `managedFields`, an entry with the operation `Update` can list other defaults and enclosing objects, and lists no field that the server drops. An apply can therefore conflict over such a field on only one server. An apply that gives up the whole `spec` leaves the fields that have no owner. Reviews have no entries.',
    reason: "Stored objects have these entries, and Gantry's own components write without becoming owners.",
    covers: (difference) =>
      isUpdateEntry(difference) ||
      isConflictOfUpdateEntry(difference) ||
      (difference.step.startsWith('apply') &&
        !difference.object.spec &&
        /^spec\b|podCIDR/.test(`${difference.at} ${difference.refusal}`)),
  },
  {
    difference:
      'Deleting a Job or a ReplicationController without a `propagationPolicy` also deletes its Pods. Kubernetes orphans them.',
    reason: 'Released programs would otherwise leave running Pods behind.',
    covers: ({ kind, step, at, kubernetes, history }) =>
      /^(batch\/v1 Job|v1 ReplicationController)$/.test(kind) &&
      (/^(get after )?delete( gracePeriodSeconds=0)?$/.test(step) ||
        (at === 'events' &&
          kubernetes.endsWith('MODIFIED DELETED') &&
          /^delete (?!propagation)/.test(history.at(-1)!))),
  },
  {
    difference:
      "Gantry keeps fields whose feature gates are off in Kubernetes 1.34, such as image volumes, a StatefulSet's `maxUnavailable`, an autoscaler's `tolerance` and a claim's data source in another namespace. A Service's name may start with a digit.",
    reason:
      'Released manifests use them. Kubernetes drops them silently, and a claim would then get an empty volume.',
    covers: ({ kind, at, field, object, history, refusal }) => {
      const named = history.map((write) => write.replaceAll(/\.(\w+)/g, '"$1"'));
      const isGated = hasPods(kind) && gatedPodFields.test(`${JSON.stringify(object)} ${named}`);
      const followsFromGated =
        /\.volumes(\[\]\.(image|emptyDir))?$|\.(valueFrom|lifecycle|schedulingGates)$|^status\.conditions/;
      if (
        isGated &&
        (isVerdict(at) ||
          gatedPodFields.test(`"${at.split('.').at(-1)}"`) ||
          followsFromGated.test(at) ||
          showsChange(at))
      )
        return true;
      if (
        kind.endsWith('StatefulSet') &&
        object.spec?.updateStrategy?.rollingUpdate?.maxUnavailable !== undefined
      )
        return isVerdict(at) || at.endsWith('.maxUnavailable');
      const conflict = /conflict with .*: (\.[\w.]+)/.exec(refusal)?.[1];
      const place = isVerdict(at) ? (conflict ?? field) : at;
      return (
        /\.(tolerance|nodeAllocatableUpdatePeriodSeconds|errorCode)$/.test(place) ||
        (kind === 'v1 PersistentVolumeClaim' && place.includes('dataSource')) ||
        (/ (Service|Ingress)$/.test(kind) && /name: Invalid value: \\"\d[^"]*": a DNS-1035/.test(refusal))
      );
    },
  },
  {
    difference:
      'A container with a `command` needs no `image`, `runtimeClassName` may be empty, and the tag `latest` does not default to `imagePullPolicy: Always`. An update may omit `metadata.name`, and the generated labels and selector of a Job. A Node that is created as `Ready` gets no taint, and a CSI volume can get a `nodeExpandSecretRef` later. A time may be empty, and needs no microseconds. `hostNetwork: false` differs from an unset field. A strategic merge patch matches items with the same merge key in their order.',
    reason:
      'Released programs rely on these. A node must not pull over an image that a user has loaded, and a patch must not merge a TCP port into the UDP port with the same number.',
    covers: ({ kind, at, object, kubernetes, refusal, step, field, value }) =>
      refusal.includes('was undeterminable: name must be provided') ||
      (at === 'spec.taints' && /"type":"Ready","status":"True"/.test(JSON.stringify(object.status))) ||
      (field.includes('.nodeExpandSecretRef') && refusal.includes('is immutable after creation')) ||
      (kind === 'batch/v1 Job' &&
        !step.startsWith('create') &&
        /controller-uid|spec.selector: Invalid/.test(refusal)) ||
      /parsing time \\+"(2024-01-02T03:04:05Z)?\\+" as/.test(refusal) ||
      (step === 'strategic patch' && (field.includes('[]') ? repeatsKey(object) : repeatsKey(value))) ||
      (hasPods(kind) &&
        ((showsChange(at) && podSpecOf(object).hostNetwork === false) ||
          (isVerdict(at) && field.endsWith('.hostNetwork') && refusal === '') ||
          (at.endsWith('.imagePullPolicy') && kubernetes === 'Always') ||
          (isVerdict(at) &&
            (podSpecOf(object).runtimeClassName === '' ||
              containersOf(object).some((each) => each?.command && !each.image))))),
  },
  {
    difference:
      'Gantry refuses values that its nodes would use unchecked: a relative `workingDir`, `hostPath` or `local` path, an impossible Secret name in a Pod or a volume, an NFS server that is no host name, and a port outside 0 to 65535 in an EndpointSlice. No name may contain a space.',
    reason:
      'Security: the node agent puts these values into paths, mounts and firewall rules as root, and names appear in URLs and logs.',
    covers: ({ at, gantry, refusal }) =>
      at === 'HTTP status' &&
      refusal === '' &&
      /Gantry's nodes cannot run|each a letter, a digit or one of|SecretRef\.name(space)?: |spec\.(hostPath\.path|local\.path|nfs\.server): | ports\[\d+\]\.port: |may not be used when type is ExternalName/.test(
        gantry,
      ),
  },
  {
    difference:
      'A Pod that needs an [unsupported feature](kubernetes-differences.md#unsupported-pod-fields) gets a scheduling gate, a warning or an error. The `nodeName` of a new Pod becomes a node selector.',
    reason:
      'Nothing that a user wrote is ignored silently. Only the scheduler places Pods, so that no node is overcommitted.',
    covers: ({ kind, at, object, field, refusal }) =>
      (hasPods(kind) &&
        /ontainers\[\]\.restartPolicy$/.test(isVerdict(at) || showsChange(at) ? field : at)) ||
      (kind === 'v1 Pod' &&
        ((/^(spec\.schedulingGates|status\.conditions)/.test(at) &&
          /"(resourceClaims|volumeDevices|windowsOptions|os|appArmorProfile)"/.test(
            JSON.stringify(object),
          )) ||
          refusal.includes('Pod Overhead set') ||
          (at === 'status.qosClass' && object.spec?.resources !== undefined) ||
          Boolean(object.spec?.nodeName))),
  },
  {
    difference:
      'A Namespace has the finalizer `gantry.dev/namespace-content`, and a Service with `externalIPs` a condition that says whether they were admitted. An update cannot remove the protection finalizer of a volume or a claim that is not being deleted, and a VolumeAttributesClass has none.',
    reason:
      "Security: a namespace's objects must not reappear in a new one, and an address belongs to the namespace that claimed it first. A volume must not be deleted while it is in use, and none uses a VolumeAttributesClass.",
    covers: ({ kind, at, gantry, kubernetes, step }) =>
      (kind === 'v1 Namespace' && at === 'events') ||
      (at === 'metadata.finalizers' &&
        !step.startsWith('create') &&
        /pvc?-protection/.test(gantry) &&
        !/pvc?-protection/.test(kubernetes)) ||
      (kind.endsWith('VolumeAttributesClass') &&
        (/^(get after )?delete/.test(step) || /^events$|metadata\.finalizers$/.test(at))) ||
      (kind === 'v1 Namespace' &&
        at.endsWith('metadata.finalizers') &&
        gantry?.includes('gantry.dev/namespace-content')) ||
      (at.endsWith('status.conditions') && /ExternalAddressesAdmitted/.test(JSON.stringify(gantry) ?? '')),
  },
  {
    difference:
      "A Pod's service account volume is named `kube-api-access-gantry`, and its token lasts 3600 seconds instead of 3607.",
    reason: 'Stored Pods have this volume, and the spec of a Pod must not change.',
    covers: ({ kind, gantry, kubernetes }) =>
      kind === 'v1 Pod' && (gantry === 'kube-api-access-gantry' || (kubernetes === 3607 && gantry === 3600)),
  },
  {
    difference:
      'A SelfSubjectRulesReview lists the rules of the default roles of Gantry, and needs no namespace.',
    reason:
      'Gantry has more kinds and routes. Released programs may omit the namespace to get the cluster-wide rules.',
    covers: ({ kind, at, refusal }) =>
      kind.endsWith('RulesReview') &&
      (at.startsWith('status.') || refusal.includes('no namespace on request')),
  },
  {
    difference:
      'A Pod that needs no grace period is removed in one write. Kubernetes first stores its `deletionTimestamp`, so a watch gets one more event.',
    reason:
      'The second write would slow down every short job. Clients must already cope with missed updates.',
    covers: ({ kind, at, kubernetes, gantry }) =>
      kind === 'v1 Pod' && at === 'events' && kubernetes === gantry.replace('DELETED', 'MODIFIED DELETED'),
  },
  {
    difference:
      "Gantry does not repeat accidents of kube-apiserver: the status 500 for an invalid request, an integer that overflows in a patch, an empty list or map or a repeated finalizer that counts as a change, a write that changes nothing, a name that is made up for a LimitRange, checks of `generateName` and finalizers that only some kinds repeat in an update, a ServiceCIDR's status that needs no subresource, and a default that only some responses about a Service have.",
    reason: 'These are faults, on which no program can rely.',
    covers: isAccident,
  },
];

export function isTolerated(difference: Difference): boolean {
  return tolerated.some(({ covers }) => covers(difference));
}
