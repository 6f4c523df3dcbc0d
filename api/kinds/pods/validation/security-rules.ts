/** Kubernetes' rules for the security contexts of a pod and its containers, and for the pod's operating system. */
import { valueAt } from '../../../meta/field-path.ts';
import type { Messages, Rule } from '../../field-rules.ts';
import { escalationRule, localhostProfileRule, type SeccompChoice } from '../../tasks/security-context.ts';
import { among, matching, maxLength } from '../../value-rules.ts';
import { containersOf } from '../pod-containers.ts';
import type { PodFields, PodSpec } from '../pod-types.ts';
import { descendingPath } from './path-rules.ts';

/** The fields of both kinds of security context, most of which tasks do not have. */
interface SecurityFields {
  seccompProfile?: SeccompChoice;
  appArmorProfile?: SeccompChoice;
  windowsOptions?: Record<'gmsaCredentialSpecName' | 'gmsaCredentialSpec' | 'runAsUserName', string>;
}

const profile = (localhostProfile: Rule): Rule<SeccompChoice> => [
  { 'type!': among('Localhost', 'RuntimeDefault', 'Unconfined'), localhostProfile },
  localhostProfileRule,
];

const windowsUser = matching(
  /^(?:(?:[^\\/:*?"<>|.\p{Cc}][^\\/:*?"<>|\p{Cc}]{0,14}|[a-z\d][a-z\d.-]{0,254})\\)?(?![. ]+$)[^"/\\:;|=,+*?<>@[\]\p{Cc}]{1,104}$/iu,
  'a Windows user name, optionally after a domain and a backslash',
);

const sharedRules: Rule<SecurityFields> = {
  seccompProfile: profile(descendingPath),
  appArmorProfile: profile([maxLength(4095), matching(/^\S(.*\S)?$/s, 'a name without surrounding spaces')]),
  windowsOptions: {
    gmsaCredentialSpecName: matching(
      /^(?=.{1,253}$)[a-z\d]([a-z\d-]*[a-z\d])?(\.[a-z\d]([a-z\d-]*[a-z\d])?)*$/,
      'a DNS subdomain',
    ),
    gmsaCredentialSpec: [maxLength(64 * 1024), (text: string) => text === '' && 'must not be empty'],
    runAsUserName: windowsUser,
  },
};

export const podSecurityRules: Rule<SecurityFields & { seLinuxChangePolicy?: string }> = [
  sharedRules,
  { seLinuxChangePolicy: among('Recursive') },
];

export const containerSecurityRules: Rule<SecurityFields> = [
  sharedRules,
  escalationRule((added) => added === 'CAP_SYS_ADMIN'),
];

const onBothLevels = ['seLinuxOptions', 'seccompProfile', 'appArmorProfile', 'runAsUser', 'runAsGroup'];
const inContext = (fields: string[]): string[] => fields.map((field) => `securityContext.${field}`);

/** For each value of `os.name`, the fields that the pod and its containers may not have. */
const foreignFields = new Map([
  ['linux', { pod: inContext(['windowsOptions']), container: inContext(['windowsOptions']) }],
  [
    'windows',
    {
      pod: [
        ...['hostUsers', 'shareProcessNamespace'],
        ...inContext([...onBothLevels, 'fsGroup', 'fsGroupChangePolicy', 'sysctls', 'seLinuxChangePolicy']),
        ...inContext(['supplementalGroups', 'supplementalGroupsPolicy']),
      ],
      container: inContext([
        ...onBothLevels,
        ...['capabilities', 'readOnlyRootFilesystem', 'privileged', 'allowPrivilegeEscalation', 'procMount'],
      ]),
    },
  ],
]);

function operatingSystemRule(spec: PodSpec): Messages {
  const name = spec.os?.name;
  const { pod = [], container = [] } = foreignFields.get(name ?? '') ?? {};
  const fields = [
    ...pod,
    ...(name === 'windows' ? ['hostPID', 'hostIPC'].filter((field) => spec[field]) : []),
    ...containersOf(spec).flatMap(({ field }) => container.map((inner) => `${field}.${inner}`)),
  ];
  const isSet = (value: unknown): boolean => (Array.isArray(value) ? value.length > 0 : value !== undefined);
  return Object.fromEntries(
    fields.map((field) => [
      field,
      isSet(valueAt(spec, field)) && `Forbidden: cannot be set for a ${name} pod`,
    ]),
  );
}

function userNamespaceRule(spec: PodSpec): Messages {
  const isSeparate = spec.hostUsers === false;
  const refusal = 'Forbidden: cannot be used when hostUsers is false';
  const messages: Messages = { hostNetwork: isSeparate && spec.hostNetwork === true && refusal };
  for (const { container, field } of containersOf(spec)) {
    if (isSeparate && container.volumeDevices?.length) messages[`${field}.volumeDevices`] = refusal;
    if (!isSeparate && container.securityContext?.procMount === 'Unmasked')
      messages[`${field}.securityContext.procMount`] = '`hostUsers` must be false to use `Unmasked`';
  }
  return messages;
}

function hostProcessRule(spec: PodSpec): Messages {
  const choiceOf = (holder: object): unknown => valueAt(holder, 'securityContext.windowsOptions.hostProcess');
  const ofPod = choiceOf(spec);
  const choices = containersOf(spec).map(({ container }) => choiceOf(container) ?? ofPod ?? false);
  const isMixed = new Set([...choices, ofPod ?? choices[0]]).size > 1;
  return {
    '': isMixed && 'the pod and all of its containers must have the same windowsOptions.hostProcess',
    hostNetwork: choices.includes(true) && !spec.hostNetwork && 'must be true for hostProcess containers',
  };
}

/** The rules that relate the security settings of a pod spec to those of its containers. */
export const isolationRules: Rule<PodFields> = [
  { os: { 'name!': among(...foreignFields.keys()) } },
  operatingSystemRule,
  userNamespaceRule,
  hostProcessRule,
];
