/**
 * Offer is an outstanding Mesos resource offer: resources on a node that a framework has not accepted or
 * declined yet. An offer does not lock the resources. The first scheduler to launch a task gets them
 * (docs/design/0014).
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, objectShape, optional, quantities, text } from '../shapes.ts';

const offerSpecShape = closedObject(
  {
    framework: text('The name of the Framework that the offer was made to.'),
    node: text('The name of the node that has the offered resources.'),
    role: text('The role under which the resources are offered.'),
    resources: quantities('The offered resources, which are unallocated on the node.'),
    ports: optional(text('The host port ranges included in the offer, such as 31000-32000.')),
  },
  { description: 'The offered resources, and the framework that they are offered to.' },
);

const description = 'Resources on one node that are offered to a Mesos framework for launching tasks.';

const offerShape = objectShape(names.Offer, { spec: offerSpecShape }, description);

export type Offer = Static<typeof offerShape>;

export const offerKind = defineKind<Offer>({
  ...names.Offer,
  description,
  schema: offerShape,
  statusSubresource: false,
  columns: [
    nameColumn,
    {
      name: 'Framework',
      type: 'string',
      description: 'The framework that the offer was made to.',
      cell: ({ spec }) => spec.framework,
    },
    {
      name: 'Node',
      type: 'string',
      description: 'The node that has the offered resources.',
      cell: ({ spec }) => spec.node,
    },
    {
      name: 'Role',
      type: 'string',
      description: 'The role under which the resources are offered.',
      cell: ({ spec }) => spec.role,
    },
    {
      name: 'Resources',
      type: 'string',
      description: 'The offered resources.',
      cell: ({ spec }) =>
        Object.entries(spec.resources)
          .map(([name, amount]) => `${name} ${amount}`)
          .join(', '),
    },
    ageColumn,
  ],
  strategy: {},
});
