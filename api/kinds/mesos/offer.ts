/**
 * Offer: room on a node that a framework may launch tasks on, and has not answered for yet. It keeps nobody else off the
 * node: who launches first has the room (docs/design/0014).
 */
import type { Static } from 'typebox';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { closedObject, objectShape, optional, quantities, text } from '../shapes.ts';

const offerSpecShape = closedObject(
  {
    framework: text('Who may have it.'),
    node: text('Where it is.'),
    role: text('On whose behalf the framework is offered it.'),
    resources: quantities('What is free there.'),
    ports: optional(text('Ports of the node that go with it, such as 31000-32000.')),
  },
  { description: 'What is offered.' },
);

const description = 'Room on a node that a framework may launch tasks on.';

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
      description: 'Who may have it.',
      cell: ({ spec }) => spec.framework,
    },
    { name: 'Node', type: 'string', description: 'Where it is.', cell: ({ spec }) => spec.node },
    { name: 'Role', type: 'string', description: 'On whose behalf.', cell: ({ spec }) => spec.role },
    {
      name: 'Resources',
      type: 'string',
      description: 'What is free there.',
      cell: ({ spec }) =>
        Object.entries(spec.resources)
          .map(([name, amount]) => `${name} ${amount}`)
          .join(', '),
    },
    ageColumn,
  ],
  strategy: {},
});
