/** ComponentStatus (core/v1): whether the parts of the control plane work. Computed when asked for, never stored. */
import Type, { type Static } from 'typebox';
import { anyKind, defineKind, nameColumn } from '../define-kind.ts';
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
const shape = objectShape(
  names,
  { conditions: list(condition, 'One: Healthy.') },
  'Whether a part of the control plane works.',
);

export type ComponentStatus = Static<typeof shape>;

const healthOf = ({ conditions }: ComponentStatus) => conditions[0];

export const componentStatusKind = anyKind(
  defineKind<ComponentStatus>({
    ...names,
    description: 'Whether a part of the control plane works.',
    verbs: ['get', 'list'],
    schema: shape,
    statusSubresource: false,
    columns: [
      nameColumn,
      {
        name: 'Status',
        type: 'string',
        description: 'Healthy or not.',
        cell: (component) => (healthOf(component)?.status === 'True' ? 'Healthy' : 'Unhealthy'),
      },
      {
        name: 'Message',
        type: 'string',
        description: 'How that is known.',
        cell: (component) => healthOf(component)?.message ?? '',
      },
      {
        name: 'Error',
        type: 'string',
        description: 'What is wrong.',
        cell: (component) => healthOf(component)?.error ?? '',
      },
    ],
    strategy: {},
  }),
);
