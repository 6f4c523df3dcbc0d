/**
 * ComponentStatus (core/v1): the health of a control plane component. Computed on request and never stored.
 */
import Type, { type Static } from 'typebox';
import { anyKind, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { closedObject, list, objectShape, optional } from '../shapes.ts';

const names = {
  group: '',
  version: 'v1',
  kind: 'ComponentStatus',
  plural: 'componentstatuses',
  singular: 'componentstatus',
  shortNames: ['cs'],
  categories: [],
  namespaced: false,
};

const condition = closedObject({
  type: Type.String(),
  status: Type.String(),
  message: optional(Type.String()),
  error: optional(Type.String()),
});
const shape = objectShape(names, 'The health of a control plane component.', {
  conditions: list(condition, 'The conditions of the component. The only type is Healthy.'),
});

export type ComponentStatus = Static<typeof shape>;

const healthOf = ({ conditions }: ComponentStatus) => conditions[0];

export const componentStatusKind = anyKind(
  defineKind<ComponentStatus>({
    ...names,
    verbs: ['get', 'list'],
    schema: shape,
    columns: [
      nameColumn,
      textColumn('Status', 'Whether the component is healthy.', (component) =>
        healthOf(component)?.status === 'True' ? 'Healthy' : 'Unhealthy',
      ),
      textColumn(
        'Message',
        'The result of the health check.',
        (component) => healthOf(component)?.message ?? '',
      ),
      textColumn(
        'Error',
        'The error from the health check, if it failed.',
        (component) => healthOf(component)?.error ?? '',
      ),
    ],
    strategy: {},
  }),
);
