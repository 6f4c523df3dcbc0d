/** Turns a service into a Gantry Job, with the ConfigMap and Secrets that it uses. */
import { scryptSync } from 'node:crypto';
import { rerunAnnotation, rerunOnChange } from '../../../api/kinds/jobs/job-labels.ts';
import {
  populateAnnotation,
  unhealthyAfterAnnotation,
  userAnnotation,
} from '../../../api/kinds/tasks/compose-annotations.ts';
import { configKeyError, qualifiedNameError } from '../../../api/meta/names.ts';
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
import { FileSet } from './file-set.ts';
import { dependentsOf, jobPolicyOf, runsOnce, startsFirst } from './job-policy.ts';
import { taskNetwork } from './network.ts';
import { unhealthyAfterSeconds } from './probes.ts';
import { namedUser, taskSecurity } from './security.ts';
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

export function convertJob(service: ComposeService, inputs: JobInputs): ConvertedJob {
  const { project, imageOf } = inputs;
  const { warn } = project;
  const { at, name, fields } = service;
  const labels = labelsOf(project, service);
  const storage = new TaskVolumes(service, inputs);
  const envSecret = envSecretOf(service);
  const configuration = [storage.configMap, storage.secret, envSecret].flatMap((set) =>
    set.objects(at, labels),
  );
  const drainSeconds = startsFirst(service, inputs) ? handoverSeconds : 0;
  const parts = {
    image: imageOf(service),
    volumeMounts: storage.mounts,
    envSecret: envSecret.name,
    drainSeconds,
  };
  const template = compact({
    metadata: compact({
      annotations: compact({
        ...annotationsOf(service, warn),
        [userAnnotation]: namedUser(service),
        ...storage.annotations,
        [populateAnnotation]: [...storage.populated].join() || undefined,
        [unhealthyAfterAnnotation]: service.healthCheck && `${unhealthyAfterSeconds(service.healthCheck)}`,
        [checksumAnnotation]: checksumOf(service, configuration, inputs),
      }),
    }),
    spec: compact({
      ...taskNetwork(service, warn),
      ...taskSecurity(service, warn),
      terminationGracePeriodSeconds:
        drainSeconds + Math.ceil((fields.stop_grace_period?.durationMs() ?? 10_000) / 1000),
      containers: [containerOf(service, parts, warn)],
      volumes: storage.volumes,
    }),
  });
  const annotations = runsOnce(service, project) ? { [rerunAnnotation]: rerunOnChange } : {};
  const job = composeObject(at, {
    apiVersion: 'gantry.dev/v1',
    kind: 'Job',
    metadata: { name: objectName(name), labels, annotations },
    spec: compact({ ...jobPolicyOf(service, inputs), template }),
  });
  return { job, template, configuration };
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
function annotationsOf({ fields }: ComposeService, warn: Warn): Json {
  const entries = [fields.labels, fields.annotations].flatMap((mapping) => mapping?.entries() ?? []);
  return Object.fromEntries(
    entries.flatMap(([key, value]) => {
      const problem = qualifiedNameError(key);
      if (problem) warn(value, `is left out, because it is not a valid annotation: ${problem}`);
      return problem ? [] : [[key, value.content === null ? '' : value.text()]];
    }),
  );
}

function checksumOf(
  service: ComposeService,
  configuration: readonly ComposeObject[],
  { project, imageOf, converted }: JobInputs,
): string | undefined {
  const inputs = [
    ...configuration.map(({ object }) => object),
    ...service.dependencies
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
