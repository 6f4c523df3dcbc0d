/**
 * FleetDeployment spreads a service over member clusters. controllers/fleet/deployment keeps a Deployment, and
 * optionally a Service, of the same name in each of them.
 */
import type { Static, TObject } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { whyCell } from '../../meta/health.ts';
import { formatLabelSelector } from '../../meta/label-selector.ts';
import { dnsLabelError } from '../../meta/names.ts';
import type { KubeObject } from '../../meta/object-meta.ts';
import { objectNameCauses, requiredValue } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { fleetDeploymentHealth, memberObjectsFinalizer } from '../fleet/deployment-state.ts';
import { names } from '../names.ts';
import { type Service, serviceKind } from '../services/service.ts';
import { serviceShape } from '../services/service-schema.ts';
import {
  closedObject,
  conditionsShape,
  count,
  describedObject,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { podColumnsOf } from './columns.ts';
import { type Deployment, deploymentKind } from './deployment.ts';

const fleetFields = {
  replicas: withDefault(count('How many pods to keep running in all clusters together.'), 1),
  clusters: list(
    closedObject({
      name: text('The name of a MemberCluster.'),
      weight: withDefault(
        count("The cluster's share of the replicas, relative to the other weights.", {
          minimum: 1,
          maximum: 1000,
        }),
        1,
      ),
    }),
    'The clusters that run the pods. Regions are updated in the order in which their clusters first appear here.',
    { minItems: 1, maxItems: 100 },
  ),
  regionPauseSeconds: withDefault(
    count('How long the updated regions must stay healthy before a rollout continues with the next region.', {
      maximum: 604_800,
    }),
    0,
  ),
  failoverSeconds: withDefault(
    count('How long a cluster may be unreachable before the other clusters take over its replicas.', {
      minimum: 5,
      maximum: 604_800,
    }),
    60,
  ),
  failbackSeconds: withDefault(
    count(
      'How long a lost cluster must be reachable again before the other clusters give its replicas back.',
      { maximum: 604_800 },
    ),
    60,
  ),
  service: optional(
    describedObject(
      'Creates a Service of the same name in each cluster, which selects the pods by spec.selector.matchLabels.',
      {
        type: withDefault(
          oneOf(['ClusterIP', 'NodePort', 'LoadBalancer'], 'How the Service is exposed.'),
          'ClusterIP',
        ),
        ports: serviceShape.properties.spec.properties.ports,
      },
    ),
  ),
};

const clusterStatusShape = closedObject({
  name: text('The name of the MemberCluster.'),
  region: optional(text('The region of the cluster.')),
  state: oneOf(
    ['Ready', 'Updating', 'Waiting', 'Failed', 'Blocked', 'Unreachable', 'Lost', 'Recovering', 'Removing'],
    'A one-word summary of the state of the service in this cluster.',
  ),
  message: optional(text('Explains the state.')),
  since: optional(time('When the failover or failback timer started.')),
  replicas: count('The number of pods that the cluster should run.'),
  availableReplicas: count('The number of available pods. It is 0 while the cluster is unreachable.'),
  updatedReplicas: count('The number of pods that match the current template.'),
  templateHash: optional(
    text("Identifies the template that the cluster's Deployment was last seen with, or is being updated to."),
  ),
  addresses: optional(
    list(text('An IP address or host name.'), "The load balancer addresses of the cluster's Service."),
  ),
});

const statusShape = describedObject('The most recently observed state. Set by the controller.', {
  observedGeneration: optional(count('The metadata.generation that this status is based on.')),
  availableReplicas: optional(count('The number of available pods in the reachable clusters.')),
  updatedReplicas: optional(
    count('The number of pods in the reachable clusters that match the current template.'),
  ),
  stableTemplateHash: optional(
    text('Identifies the first template, or the last one whose rollout completed.'),
  ),
  rollout: optional(
    describedObject('The rollout in progress.', {
      templateHash: text('Identifies the template that is being rolled out.'),
      regions: list(text('The name of a region.'), 'The regions that the rollout has reached, in order.'),
      healthySince: optional(time('Since when all of these regions have been up to date and available.')),
    }),
  ),
  clusters: optional(
    list(
      clusterStatusShape,
      'The state in each cluster, including removed clusters that still have objects.',
    ),
  ),
  conditions: optional(conditionsShape),
});

/** The fields that the Deployment in each cluster receives as they are. */
const deploymentFields = [
  'selector',
  'template',
  'strategy',
  'minReadySeconds',
  'progressDeadlineSeconds',
] as const;
const deploymentSpecShape = (deploymentKind.schema as TObject).properties['spec'] as TObject;

export type ClusterStatus = Static<typeof clusterStatusShape>;

export interface FleetDeployment extends KubeObject {
  spec: Static<TObject<typeof fleetFields>> & Pick<Deployment['spec'], (typeof deploymentFields)[number]>;
  status: Static<typeof statusShape>;
}

const description =
  'A FleetDeployment spreads the pods of a service over member clusters, and updates them region by region.';

export const fleetDeploymentKind = defineKind<FleetDeployment>({
  ...names.FleetDeployment,
  schema: objectShape(names.FleetDeployment, description, {
    spec: describedObject('The pods to run, and the clusters to run them in.', {
      ...fleetFields,
      ...Object.fromEntries(deploymentFields.map((field) => [field, deploymentSpecShape.properties[field]!])),
    }),
    status: withDefault(statusShape, {}),
  }),
  scale: {
    specReplicas: ({ spec }) => spec.replicas,
    statusReplicas: ({ status }) => status.availableReplicas ?? 0,
    selector: ({ spec }) => formatLabelSelector(spec.selector),
    withReplicas: (fleet, replicas) => ({ ...fleet, spec: { ...fleet.spec, replicas } }),
  },
  columns: [
    nameColumn,
    textColumn(
      'Ready',
      'The number of available pods and the desired number of pods.',
      ({ spec, status }) => `${status.availableReplicas ?? 0}/${spec.replicas}`,
    ),
    textColumn('Clusters', 'The available and desired pods in each cluster.', ({ status }) =>
      (status.clusters ?? [])
        .map((each) => `${each.name}=${each.availableReplicas}/${each.replicas}`)
        .join(','),
    ),
    textColumn('Status', 'The state of the service.', (fleet) => fleetDeploymentHealth(fleet).reason),
    ageColumn,
    wideOnly(textColumn('Why', 'Explains the status.', (fleet) => whyCell(fleetDeploymentHealth(fleet)))),
    ...podColumnsOf<FleetDeployment>(),
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name),
    applyDefaults: (fleet, old) => {
      deploymentKind.strategy.applyDefaults?.(asDeployment(fleet), old && asDeployment(old));
      for (const port of fleet.spec.service?.ports ?? []) port.targetPort ||= port.port;
    },
    beginDeletion: ({ metadata }) => {
      // Orphan the member objects here: the garbage collector may remove `orphan` before the controller sees it.
      if (metadata.finalizers?.includes('orphan'))
        metadata.finalizers = metadata.finalizers.filter((name) => name !== memberObjectsFinalizer);
    },
    validate: (fleet, old) => [
      ...(deploymentKind.strategy.validate?.(asDeployment(fleet), old && asDeployment(old)) ?? []),
      ...clusterCauses(fleet),
      ...serviceCauses(fleet),
    ],
  },
});

/** Casts a FleetDeployment, so that a Deployment's defaults and validation apply to the fields that both have. */
const asDeployment = (fleet: KubeObject): Deployment => fleet as Deployment;

function clusterCauses({ spec: { clusters } }: FleetDeployment): Cause[] {
  const seen = new Set<string>();
  return clusters.flatMap(({ name }, index) => {
    const field = `spec.clusters[${index}].name`;
    const isRepeated = seen.has(name);
    seen.add(name);
    return [...objectNameCauses(name, field), ...causeIf(field, isRepeated && `Duplicate value: "${name}"`)];
  });
}

function serviceCauses({ metadata, spec: { service, selector } }: FleetDeployment): Cause[] {
  if (!service) return [];
  if (Object.keys(selector.matchLabels ?? {}).length === 0)
    return [requiredValue('spec.selector.matchLabels', 'the Service selects its pods by these labels')];
  const causes = serviceKind.strategy.validate?.({ metadata, spec: service, status: {} } as Service) ?? [];
  return causes.map((cause) => ({ ...cause, field: cause.field.replace('spec', 'spec.service') }));
}
