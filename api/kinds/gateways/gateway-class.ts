/** GatewayClass (gateway.networking.k8s.io/v1): who serves the Gateways that name it. */
import type { Static } from 'typebox';
import { conditionOf } from '../../meta/conditions.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, list, objectShape, optional, text, withDefault } from '../shapes.ts';
import {
  domainPath,
  gatewayConditions,
  group,
  kind,
  namespace,
  objectName,
  waiting,
} from './reference-shapes.ts';

const description = 'Who serves the Gateways that name this class.';

const gatewayClassShape = objectShape(
  names.GatewayClass,
  {
    spec: closedObject(
      {
        controllerName: domainPath('The controller that serves them. Cannot be changed.'),
        parametersRef: optional(
          closedObject(
            { group: group(), kind: kind(), name: objectName, namespace: optional(namespace) },
            { description: 'An object with settings for the controller.' },
          ),
        ),
        description: optional(text('What the class is for.', { maxLength: 64 })),
      },
      { description: 'Who serves them, and how.' },
    ),
    status: withDefault(
      closedObject(
        {
          conditions: withDefault(
            gatewayConditions('Accepted: whether the controller serves such Gateways.'),
            waiting('Accepted').conditions,
          ),
          supportedFeatures: optional(
            list(
              closedObject({ name: text('As the conformance tests of the Gateway API call it.') }),
              'What the controller can do.',
              { maxItems: 64, mapKeys: ['name'] },
            ),
          ),
        },
        { description: 'What its controller says. Written by it.' },
      ),
      {},
    ),
  },
  description,
);

export type GatewayClass = Static<typeof gatewayClassShape>;

export const gatewayClassKind = defineKind<GatewayClass>({
  ...names.GatewayClass,
  description,
  schema: gatewayClassShape,
  statusSubresource: true,
  storageVersion: names.GatewayClass.version,
  earlierVersions: ['v1beta1'],
  columns: [
    nameColumn,
    {
      name: 'Controller',
      type: 'string',
      description: 'Who serves them.',
      cell: ({ spec }) => spec.controllerName,
    },
    {
      name: 'Accepted',
      type: 'string',
      description: 'Whether the controller does.',
      cell: ({ status }) => conditionOf(status.conditions, 'Accepted')?.status ?? '',
    },
    ageColumn,
    {
      name: 'Description',
      type: 'string',
      priority: 1,
      description: 'What the class is for.',
      cell: ({ spec }) => spec.description ?? '',
    },
  ],
  strategy: {
    validate: ({ spec }, old) =>
      old && old.spec.controllerName !== spec.controllerName
        ? [{ field: 'spec.controllerName', message: 'Value is immutable' }]
        : [],
  },
});
