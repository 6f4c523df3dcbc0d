/** Kubernetes' rules for the containers of a pod spec. */

import { configKeyError, environmentNameError } from '../../../meta/names.ts';
import { anyValue, type Messages, type Rule, rules } from '../../field-rules.ts';
import { validateMountModes } from '../../tasks/host-access.ts';
import { type EnvVariable, valueOrSource } from '../../tasks/task-environment.ts';
import { type Handler, probeRules, singleHandler } from '../../tasks/task-probes.ts';
import { singleSubPath } from '../../tasks/task-volume-mounts.ts';
import {
  among,
  dnsLabel,
  dnsSubdomain,
  exactlyOne,
  matching,
  portName,
  portNumberOrName,
  unique,
} from '../../value-rules.ts';
import { containersOf } from '../pod-containers.ts';
import type { PodContainer, PodFields, PodSpec } from '../pod-types.ts';
import { downwardVariableRules } from './downward-rules.ts';
import { descendingPath, noParentSegment } from './path-rules.ts';
import { containerResourceRules } from './resource-rules.ts';
import { containerSecurityRules } from './security-rules.ts';

const keyRef: Rule<{ name: string; key: string }> = { 'name!': dnsSubdomain, 'key!': configKeyError };
/** Kubernetes validates this name as a prefix, which may end with a dash. */
const sourceRef: Rule<{ name: string }> = {
  'name!': (name: string) => dnsSubdomain(name.replace(/.-$/, 'a')),
};

const variableRules: Rule<EnvVariable> = [
  {
    'name!': environmentNameError,
    valueFrom: [
      exactlyOne('fieldRef', 'resourceFieldRef', 'configMapKeyRef', 'secretKeyRef', 'fileKeyRef'),
      downwardVariableRules,
      { configMapKeyRef: keyRef, secretKeyRef: keyRef },
    ],
  },
  valueOrSource,
];

const handlerRules: Rule<Handler> = [
  singleHandler,
  {
    tcpSocket: { port: portNumberOrName },
    httpGet: {
      port: portNumberOrName,
      'httpHeaders[]': { name: matching(/^[-A-Za-z\d]+$/, 'a valid HTTP header name') },
    },
  },
];

/** Refuses each of the fields that is set and not empty. */
const without =
  (fields: readonly string[], reason: string) =>
  (container: Record<string, object | undefined>): Messages =>
    Object.fromEntries(
      fields.map((field) => {
        const value = container[field];
        const isSet = Array.isArray(value) ? value.length > 0 : value !== undefined;
        return [field, isSet && `Forbidden: ${reason}`];
      }),
    );

const commonRules: Rule<PodContainer> = [
  {
    'name!': dnsLabel,
    ports: (ports: { name?: string }[]) =>
      unique('name')(ports.map(({ name }, index) => ({ name: name ?? index }))),
    'ports[]': { name: portName },
    'env[]': variableRules,
    'envFrom[]': [
      exactlyOne('configMapRef', 'secretRef'),
      { prefix: environmentNameError, configMapRef: sourceRef, secretRef: sourceRef },
    ],
    volumeMounts: unique('mountPath'),
    'volumeMounts[]': [
      { 'name!': anyValue, 'mountPath!': anyValue, subPath: descendingPath, subPathExpr: descendingPath },
      singleSubPath,
    ],
    volumeDevices: [unique('name'), unique('devicePath')],
    'volumeDevices[]': { 'name!': anyValue, 'devicePath!': noParentSegment },
    resources: containerResourceRules,
    resizePolicy: unique('resourceName'),
    securityContext: containerSecurityRules,
    lifecycle: { postStart: handlerRules, preStop: handlerRules },
  },
  probeRules(handlerRules),
  validateMountModes,
  // Unlike in Kubernetes, a container with a command needs no image. It then runs a program of the node.
  ({ image, command }: PodContainer) => ({
    image: (image === '' || (image === undefined && !command?.length)) && 'Required value',
  }),
];

const supervision = ['lifecycle', 'startupProbe', 'livenessProbe', 'readinessProbe'];
const withoutSupervision = rules(
  without(supervision, 'must not be set for an init container without restartPolicy: Always'),
);

const listRules: Rule<PodFields> = {
  'containers[]': commonRules,
  'initContainers[]': [
    commonRules,
    { restartPolicy: among('Always') },
    (container: PodContainer, field: string) =>
      container.restartPolicy !== 'Always' && withoutSupervision(container, field),
  ],
  'ephemeralContainers[]': [
    commonRules,
    {
      'volumeMounts[]': without(['subPath', 'subPathExpr'], 'cannot be set for an ephemeral container'),
    },
  ],
};

function volumeUseMessages({ volumeMounts = [], volumeDevices = [] }: PodContainer, spec: PodSpec): Messages {
  const volumes = new Map(spec.volumes?.map((volume) => [volume.name, volume]));
  const missing = (name = ''): string | false =>
    name !== '' && !volumes.has(name) && `Not found: ${JSON.stringify(name)}`;
  const messages: Messages = {};
  for (const [index, { name }] of volumeMounts.entries())
    messages[`volumeMounts[${index}].name`] = missing(name);
  for (const [index, { name = '', devicePath }] of volumeDevices.entries()) {
    const volume = volumes.get(name);
    const isClaim = volume?.persistentVolumeClaim ?? volume?.ephemeral;
    const isMounted = volumeMounts.some((mount) => mount.name === name || mount.mountPath === devicePath);
    messages[`volumeDevices[${index}].name`] =
      missing(name) || (volume && !isClaim && 'must name a persistentVolumeClaim or ephemeral volume');
    messages[`volumeDevices[${index}]`] = isMounted && 'must not have the name or path of a volume mount';
  }
  return messages;
}

/** Returns the problems of a container that depend on the rest of its pod spec. */
function settingMessages(container: PodContainer, spec: PodSpec): Messages {
  const { lifecycle, resizePolicy = [], ports = [] } = container;
  const messages = volumeUseMessages(container, spec);
  const grace = spec.terminationGracePeriodSeconds;
  for (const hook of ['postStart', 'preStop'] as const)
    if ((lifecycle?.[hook]?.sleep?.seconds ?? Number.NEGATIVE_INFINITY) > grace)
      messages[`lifecycle.${hook}.sleep`] =
        `must not be longer than terminationGracePeriodSeconds (${grace})`;
  if (spec.restartPolicy === 'Never' && resizePolicy.some((one) => one.restartPolicy !== 'NotRequired'))
    messages['resizePolicy'] = "must be 'NotRequired' when `restartPolicy` is 'Never'";
  if (spec.hostNetwork && spec.containers.includes(container))
    for (const [index, { hostPort, containerPort }] of ports.entries())
      if (hostPort && hostPort !== containerPort)
        messages[`ports[${index}].hostPort`] = 'must match `containerPort` when `hostNetwork` is true';
  return messages;
}

function relationRule(spec: PodSpec): Messages {
  const messages: Messages = {};
  const [names, sharedPorts] = [new Set<string>(), new Set<string>()];
  for (const { container, field } of containersOf(spec)) {
    const { name, ports = [] } = container;
    if (names.has(name)) messages[`${field}.name`] = `Duplicate value: ${JSON.stringify(name)}`;
    names.add(name);
    // Init containers run one at a time, so their host ports do not conflict with those of other containers.
    const taken = field.startsWith('containers') ? sharedPorts : new Set<string>();
    for (const [index, { hostIP = '', protocol, hostPort }] of ports.entries()) {
      const key = `${protocol}/${hostIP}/${hostPort}`;
      if (hostPort && taken.has(key))
        messages[`${field}.ports[${index}].hostPort`] = `Duplicate value: "${key}"`;
      taken.add(key);
    }
    for (const [inner, message] of Object.entries(settingMessages(container, spec)))
      messages[`${field}.${inner}`] = message;
  }
  return messages;
}

/** The rules for all containers of a pod spec. */
export const containerRules: Rule<PodFields> = [listRules, relationRule];
