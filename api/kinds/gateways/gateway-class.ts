/**
 * GatewayClass (gateway.networking.k8s.io/v1): selects the controller that implements the Gateways of the
 * class.
 */
import type { Static } from 'typebox';
import { conditionOf } from '../../meta/conditions.ts';
import { ageColumn, defineKind, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, describedObject, list, objectShape, optional, text, withDefault } from '../shapes.ts';
import {
  domainPath,
  gatewayConditions,
  group,
  kind,
  namespace,
  objectName,
  pendingConditions,
} from './reference-shapes.ts';

const description = 'A GatewayClass selects the controller that implements the Gateways of the class.';

const gatewayClassShape = objectShape(names.GatewayClass, description, {
  spec: describedObject(
    "The controller that manages Gateways of this class, and the controller's configuration for the class.",
    {
      controllerName: domainPath('The controller that manages Gateways of this class. Immutable.'),
      parametersRef: optional(
        describedObject('A reference to an object with controller-specific configuration.', {
          group: group(),
          kind: kind(),
          name: objectName,
          namespace: optional(namespace),
        }),
      ),
      description: optional(text('A description of the class.', { maxLength: 64 })),
    },
  ),
  status: withDefault(
    describedObject('The observed state of the class. Set by its controller.', {
      conditions: withDefault(
        gatewayConditions('The conditions of the class. Accepted reports whether the controller accepts it.'),
        pendingConditions('Accepted').conditions,
      ),
      supportedFeatures: optional(
        list(
          closedObject({ name: text('The feature name, as used by the Gateway API conformance tests.') }),
          'The Gateway API features that the controller supports.',
          { maxItems: 64, mapKeys: ['name'] },
        ),
      ),
    }),
    {},
  ),
});

export type GatewayClass = Static<typeof gatewayClassShape>;

export const gatewayClassKind = defineKind<GatewayClass>({
  ...names.GatewayClass,
  schema: gatewayClassShape,
  storageVersion: names.GatewayClass.version,
  earlierVersions: ['v1beta1'],
  columns: [
    nameColumn,
    textColumn(
      'Controller',
      'The controller that manages Gateways of this class.',
      ({ spec }) => spec.controllerName,
    ),
    textColumn(
      'Accepted',
      'Whether the controller has accepted the class.',
      ({ status }) => conditionOf(status.conditions, 'Accepted')?.status ?? '',
    ),
    ageColumn,
    wideOnly(textColumn('Description', 'A description of the class.', ({ spec }) => spec.description ?? '')),
  ],
  strategy: {
    validate: ({ spec }, old) =>
      old && old.spec.controllerName !== spec.controllerName
        ? [{ field: 'spec.controllerName', message: 'Value is immutable' }]
        : [],
  },
});
