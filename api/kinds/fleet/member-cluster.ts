/** MemberCluster: a Gantry or Kubernetes cluster to which this cluster, the hub, may send work (design 0097). */
import Type, { type Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { dnsLabelError, labelValueError } from '../../meta/names.ts';
import { objectNameCauses } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  conditionsShape,
  count,
  describedObject,
  flag,
  list,
  objectShape,
  oneOf,
  optional,
  quantities,
  text,
  withDefault,
} from '../shapes.ts';

const specShape = describedObject('How to reach the member, and who may use it.', {
  secretName: text(
    'The Secret in kube-system whose key `kubeconfig` has the address of the member and the credentials for it. The kubeconfig may not refer to files or programs.',
  ),
  namespaces: list(
    text('The name of a namespace.'),
    'The namespaces of the hub that may use this member. Each maps to the namespace of the same name in the member.',
    { minItems: 1, maxItems: 100 },
  ),
  region: optional(text('The region of the member, which placements can select.', { minLength: 1 })),
  cost: withDefault(
    Type.Number({
      minimum: 0,
      description:
        'The price of running work here, in any unit that all members share. The hub prefers cheaper members.',
    }),
    1,
  ),
  unschedulable: optional(flag('If true, the member gets no new work. Work that it already has continues.')),
});

const statusShape = describedObject('Whether the hub can use the member, and its last known capacity.', {
  type: optional(oneOf(['Gantry', 'Kubernetes'], 'The software that the member runs.')),
  clusterId: optional(
    text(
      "The UID of the member's kube-system namespace. The hub refuses a kubeconfig that leads to another cluster.",
    ),
  ),
  nodes: optional(count('The number of ready, schedulable nodes.')),
  allocatable: optional(quantities('The allocatable resources of those nodes.')),
  requested: optional(quantities('The resources that the pods on those nodes request.')),
  conditions: optional(conditionsShape),
});

const description =
  'A Gantry or Kubernetes cluster to which this cluster may send work. Its labels can describe the data that it holds.';

const memberShape = objectShape(names.MemberCluster, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type MemberCluster = Static<typeof memberShape>;

export const memberClusterKind = defineKind<MemberCluster>({
  ...names.MemberCluster,
  schema: memberShape,
  columns: [
    nameColumn,
    textColumn('Status', 'Ready, or the reason why the hub cannot use the member.', statusCell),
    textColumn('Type', 'Gantry or Kubernetes.', ({ status }) => status.type),
    textColumn('Region', 'The region of the member.', ({ spec }) => spec.region),
    textColumn('Cost', 'The relative price of the member.', ({ spec }) => String(spec.cost)),
    textColumn('Nodes', 'The number of ready, schedulable nodes.', ({ status }) => String(status.nodes ?? 0)),
    textColumn(
      'CPU',
      'The requested CPU, out of the allocatable CPU.',
      ({ status }) => `${status.requested?.['cpu'] ?? 0}/${status.allocatable?.['cpu'] ?? 0}`,
    ),
    ageColumn,
    wideOnly(
      textColumn('Namespaces', 'The namespaces that may use the member.', ({ spec }) =>
        spec.namespaces.join(','),
      ),
    ),
  ],
  strategy: { nameError: dnsLabelError, validate: memberCauses },
});

function statusCell({ spec, status }: MemberCluster): string {
  const reason = conditionOf(status.conditions, 'Ready')?.reason ?? 'Pending';
  return spec.unschedulable ? `${reason},SchedulingDisabled` : reason;
}

function memberCauses({ spec: { secretName, namespaces, region } }: MemberCluster): Cause[] {
  return [
    ...objectNameCauses(secretName, 'spec.secretName'),
    ...causeIf('spec.region', labelValueError(region ?? '')),
    ...namespaces.flatMap((name, index) =>
      causeIf(
        `spec.namespaces[${index}]`,
        dnsLabelError(name) ?? (namespaces.indexOf(name) < index && 'is listed twice'),
      ),
    ),
  ];
}
