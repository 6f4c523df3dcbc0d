/**
 * APIService (apiregistration.k8s.io/v1): declares whether a group version is served locally or proxied to an
 * extension API server behind a Service.
 */

import Type, { type Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { pathSegmentError } from '../../meta/names.ts';
import { caBundleCauses } from '../causes.ts';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { anyConditionsShape } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import { closedObject, describedObject, flag, objectShape, optional, text, withDefault } from '../shapes.ts';
import { dnsSubdomain, letterFirstLabel } from '../value-rules.ts';
import { servicePort } from './client-config.ts';

const apiServiceShape = objectShape(
  names.APIService,
  'An APIService registers the server that handles a version of an API group.',
  {
    spec: describedObject('The group version and the server that handles it.', {
      group: withDefault(text('The API group.'), ''),
      version: withDefault(text('The API version within the group.'), ''),
      service: optional(
        describedObject(
          'The Service of the extension API server. If unset, the group version is served locally.',
          {
            namespace: withDefault(text('The namespace of the Service.'), ''),
            name: withDefault(text('The name of the Service.'), ''),
            port: withDefault(
              Type.Integer({ description: 'The port of the Service that requests are sent to.' }),
              servicePort,
            ),
          },
        ),
      ),
      caBundle: optional(text('Base64-encoded PEM CA certificates used to verify the extension API server.')),
      insecureSkipTLSVerify: optional(
        flag('Whether to skip verification of the certificate of the extension API server.'),
      ),
      groupPriorityMinimum: withDefault(
        Type.Integer({
          description: 'The priority of the group. Groups with higher values are listed first.',
        }),
        0,
      ),
      versionPriority: withDefault(
        Type.Integer({
          description: 'The priority of the version in its group. Higher values are listed first.',
        }),
        0,
      ),
    }),
    status: withDefault(closedObject({ conditions: optional(anyConditionsShape) }), {}),
  },
);

export type APIService = Static<typeof apiServiceShape>;

export const available = 'Available';

export const localCondition = {
  type: available,
  status: 'True',
  reason: 'Local',
  message: 'Local APIServices are always available',
} as const;

export const apiServiceKind = defineKind<APIService>({
  ...names.APIService,
  schema: apiServiceShape,
  columns: [
    nameColumn,
    textColumn(
      'Service',
      'The Service of the extension API server, or "Local" if the main API server serves this API itself.',
      ({ spec: { service } }) => (service ? `${service.namespace}/${service.name}` : 'Local'),
    ),
    textColumn('Available', 'Whether the API is available.', ({ status }) => {
      const condition = conditionOf(status.conditions, available);
      if (!condition) return 'Unknown';
      return condition.status === 'True' ? 'True' : `${condition.status} (${condition.reason})`;
    }),
    ageColumn,
  ],
  // Validate the name only as a URL path segment. It need not be a DNS name: the APIService of the core group
  // is named "v1.", with a trailing dot.
  strategy: { nameError: pathSegmentError, validate: specCauses, identify: markLocal },
});

function markLocal({ metadata, spec, status }: APIService): void {
  const lastTransitionTime = metadata.creationTimestamp;
  if (!spec.service) status.conditions = [{ ...localCondition, lastTransitionTime }];
}

function specCauses({ metadata, spec }: APIService): Cause[] {
  const { group, version, service, caBundle, insecureSkipTLSVerify, groupPriorityMinimum, versionPriority } =
    spec;
  const expected = `${version}.${group}`;
  const isBetween = (value: number, most: number): boolean => value > 0 && value <= most;
  return [
    ...causeIf(
      'metadata.name',
      metadata.name !== expected && `must be \`spec.version+"."+spec.group\`: ${JSON.stringify(expected)}`,
    ),
    ...causeIf('metadata.generateName', (metadata.generateName ?? expected) !== expected && 'may not be set'),
    ...causeIf(
      'spec.groupPriorityMinimum',
      !isBetween(groupPriorityMinimum, 20000) && 'must be positive and less than 20000',
    ),
    ...causeIf(
      'spec.versionPriority',
      !isBetween(versionPriority, 1000) && 'must be positive and less than 1000',
    ),
    ...(service
      ? [
          ...causeIf(
            'spec.service.namespace',
            service.namespace === '' && 'Required value',
            'FieldValueRequired',
          ),
          ...causeIf('spec.service.name', service.name === '' && 'Required value', 'FieldValueRequired'),
          ...causeIf(
            'spec.service.port',
            !isBetween(service.port, 65535) && 'port is not valid: must be between 1 and 65535, inclusive',
          ),
        ]
      : causeIf(
          'spec.insecureSkipTLSVerify',
          insecureSkipTLSVerify && 'local APIServices may not have insecureSkipTLSVerify',
        )),
    ...causeIf(
      'spec.insecureSkipTLSVerify',
      insecureSkipTLSVerify && caBundle && 'may not be true if caBundle is present',
    ),
    ...caBundleCauses(caBundle, 'spec.caBundle'),
    ...causeIf('spec.caBundle', !service && Boolean(caBundle) && 'local APIServices may not have a caBundle'),
    ...causeIf('spec.group', (group !== '' || version !== 'v1') && dnsSubdomain(group)),
    ...causeIf('spec.version', letterFirstLabel(version)),
  ];
}
