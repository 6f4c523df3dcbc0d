/** Turns a service into a Gantry Job, with the ConfigMap and Secrets that it uses. */
import { scryptSync } from 'node:crypto';
import { rerunAnnotation, rerunOnChange } from '../../../api/kinds/jobs/job-labels.ts';
import {
  populateAnnotation,
  unhealthyAfterAnnotation,
  userAnnotation,
} from '../../../api/kinds/tasks/compose-annotations.ts';
import { containersAnnotation } from '../../../api/kinds/tasks/container-settings.ts';
import { configKeyError, qualifiedNameError } from '../../../api/meta/names.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import type { Warn } from '../file/value.ts';
import {
  type ComposeObject,
  compact,
  composeObject,
  type Json,
  labelsOf,
  objectName,
} from './compose-object.ts';
import { containerOf } from './container.ts';
import { containerSettings } from './container-settings.ts';
import { FileSet } from './file-set.ts';
import { dependentsOf, jobPolicyOf, runsOnce, startsFirst } from './job-policy.ts';
import { taskNetwork } from './network.ts';
import { unhealthyAfterSeconds } from './probes.ts';
import { namedUser, taskSecurity } from './security.ts';
import { outsideDependencies, type TaskGroup } from './task-groups.ts';
import { type ProjectStorage, TaskVolumes } from './task-volumes.ts';

/**
 * Annotation on Task, set by the Compose converter. A checksum of the service's inputs outside the template, so
 * that a change to them replaces the tasks.
 */
const checksumAnnotation = 'compose.gantry.dev/checksum';

/** How long a replaced task keeps serving, until proxies have removed it and the DNS answers that name it have expired. */
const handoverSeconds = 5;

export interface JobInputs extends ProjectStorage {
  imageOf: (service: ComposeService) => string;
  /** The jobs converted so far, by service name. They include the service's dependencies. */
  converted: ReadonlyMap<string, ConvertedJob>;
}

export interface ConvertedJob {
  job: ComposeObject;
  template: Json;
  configuration: ComposeObject[];
}

export function convertJob(group: TaskGroup, inputs: JobInputs): ConvertedJob {
  const { project, local, imageOf } = inputs;
  const { warn } = project;
  const [owner] = group;
  const drainSeconds = startsFirst(group, inputs) ? handoverSeconds : 0;
  const common = { drainSeconds, local, hostNetwork: owner.network.type === 'host' };
  const members: Member[] = [];
  for (const service of group) {
    const storage = new TaskVolumes(service, inputs, members.at(-1)?.storage);
    members.push({ service, storage, envSecret: envSecretOf(service) });
  }
  const { storage: shared } = members.at(-1)!;
  const configuration = members.flatMap(({ service, storage, envSecret }) =>
    [storage.configMap, storage.secret, envSecret].flatMap((set) =>
      set.objects(service.at, labelsOf(project, service)),
    ),
  );
  const template = compact({
    metadata: compact({
      annotations: compact({
        ...annotationsOf(group, warn),
        ...processAnnotations(group, project),
        ...shared.annotations,
        [populateAnnotation]: [...shared.populated].join() || undefined,
        [checksumAnnotation]: checksumOf(group, configuration, inputs),
      }),
    }),
    spec: compact({
      ...taskNetwork(owner, project),
      ...taskSecurity(group, warn),
      nodeSelector: nodeSelectorOf(group),
      terminationGracePeriodSeconds: drainSeconds + Math.max(...group.map(graceSecondsOf)),
      containers: members.map(({ service, storage, envSecret }) =>
        containerOf(
          service,
          { ...common, image: imageOf(service), volumeMounts: storage.mounts, envSecret: envSecret.name },
          warn,
        ),
      ),
      volumes: shared.volumes,
    }),
  });
  const annotations = runsOnce(owner, project) ? { [rerunAnnotation]: rerunOnChange } : {};
  const job = composeObject(owner.at, {
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name: objectName(owner.name), labels: labelsOf(project, owner), annotations },
    spec: compact({ ...jobPolicyOf(group, inputs), template }),
  });
  return { job, template, configuration };
}

interface Member {
  service: ComposeService;
  storage: TaskVolumes;
  envSecret: FileSet;
}

function graceSecondsOf({ fields }: ComposeService): number {
  return Math.ceil((fields.stop_grace_period?.durationMs() ?? 10_000) / 1000);
}

function processAnnotations(group: TaskGroup, project: Project): Json {
  const settings = compact(
    Object.fromEntries(group.map((each) => [objectName(each.name), containerSettings(each, group, project)])),
  );
  const unhealthyAfter = group.flatMap(({ healthCheck }) =>
    healthCheck ? [unhealthyAfterSeconds(healthCheck)] : [],
  );
  return {
    [userAnnotation]: group.length === 1 ? namedUser(group[0]) : undefined,
    [containersAnnotation]: Object.keys(settings).length > 0 ? JSON.stringify(settings) : undefined,
    [unhealthyAfterAnnotation]: unhealthyAfter.length > 0 ? `${Math.max(...unhealthyAfter)}` : undefined,
  };
}

/** Nodes do not emulate other architectures, so `platform` selects the nodes that have this one. */
function nodeSelectorOf(group: TaskGroup): Json {
  const architectures = group.flatMap(({ fields: { platform } }) => {
    const [system, architecture] = platform?.text().toLowerCase().split('/') ?? [];
    if (platform && system && system !== 'linux')
      throw platform.unexpected('a Linux platform such as linux/amd64');
    return architecture ? [architecture.replace(/^x86[_-]64$/, 'amd64').replace('aarch64', 'arm64')] : [];
  });
  return compact({ 'kubernetes.io/arch': architectures[0] });
}

function envSecretOf({ name, at, fields, fileEnvironment }: ComposeService): FileSet {
  const secret = new FileSet('Secret', objectName(`${name}-env`));
  for (const [variable, value] of fileEnvironment) {
    if (configKeyError(variable))
      throw (fields.env_file ?? at).error(
        `a Secret cannot hold the variable ${variable}; set it under environment`,
      );
    secret.add(variable, Buffer.from(value));
  }
  return secret;
}

/** Converts Docker's labels to annotations, because they can hold any text, and Kubernetes labels cannot. */
function annotationsOf(group: TaskGroup, warn: Warn): Json {
  const entries = group
    .flatMap(({ fields }) => [fields.labels, fields.annotations])
    .flatMap((mapping) => mapping?.entries() ?? []);
  return Object.fromEntries(
    entries.flatMap(([key, value]) => {
      const problem = qualifiedNameError(key);
      if (problem) warn(value, `is left out, because it is not a valid annotation: ${problem}`);
      return problem ? [] : [[key, value.content === null ? '' : value.text()]];
    }),
  );
}

function checksumOf(
  group: TaskGroup,
  configuration: readonly ComposeObject[],
  { project, imageOf, converted }: JobInputs,
): string | undefined {
  const [service] = group;
  const inputs = [
    ...configuration.map(({ object }) => object),
    ...outsideDependencies(group)
      .filter(({ restarts }) => restarts)
      .map((each) => converted.get(each.service)?.template),
    // Include the images of the services that wait for this one, so that a migration reruns before their rollout.
    ...dependentsOf(service, project, 'service_completed_successfully').map(imageOf),
  ];
  if (inputs.length === 0) return undefined;
  // Use a slow hash if Secrets are included, because users who cannot read them could guess them from the checksum.
  const cost = configuration.some(({ object }) => object.kind === 'Secret') ? 16_384 : 2;
  return scryptSync(JSON.stringify(inputs), `${project.name}/${service.name}`, 6, { cost }).toString('hex');
}
