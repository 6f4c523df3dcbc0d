/**
 * Offer is an outstanding Mesos resource offer: resources on a node that a framework has not accepted or
 * declined yet. An offer does not lock the resources. The first scheduler to launch a task gets them
 * (docs/design/0014).
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, nameColumn, textColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { describedObject, objectShape, optional, quantities, text } from '../shapes.ts';

const offerSpecShape = describedObject('The offered resources, and the framework that they are offered to.', {
  framework: text('The name of the Framework that the offer was made to.'),
  node: text('The name of the node that has the offered resources.'),
  role: text('The role under which the resources are offered.'),
  resources: quantities('The offered resources, which are unallocated on the node.'),
  ports: optional(text('The host port ranges included in the offer, such as 31000-32000.')),
});

const description = 'Resources on one node that are offered to a Mesos framework for launching tasks.';

const offerShape = objectShape(names.Offer, description, { spec: offerSpecShape });

export type Offer = Static<typeof offerShape>;

export const offerKind = defineKind<Offer>({
  ...names.Offer,
  schema: offerShape,
  columns: [
    nameColumn,
    textColumn('Framework', 'The framework that the offer was made to.', ({ spec }) => spec.framework),
    textColumn('Node', 'The node that has the offered resources.', ({ spec }) => spec.node),
    textColumn('Role', 'The role under which the resources are offered.', ({ spec }) => spec.role),
    textColumn('Resources', 'The offered resources.', ({ spec }) =>
      Object.entries(spec.resources)
        .map(([name, amount]) => `${name} ${amount}`)
        .join(', '),
    ),
    ageColumn,
  ],
  strategy: {},
});
