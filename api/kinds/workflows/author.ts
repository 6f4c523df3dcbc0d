/** The user who last changed a WorkflowTemplate, CronWorkflow or Backfill, and whose permissions its runs need. */
import { isDeepStrictEqual } from 'node:util';
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { forbidden } from '../causes.ts';
import { describedObject, list, text } from '../shapes.ts';

export const authorShape = describedObject(
  'The user who last changed the spec, other than to suspend or resume it. Each run may use only the queues, priority classes and notification Secrets that this user may use. Set by the API server.',
  {
    name: text('The name of the user.'),
    groups: list(text('The name of a group.'), 'The groups that the user had at the time.'),
  },
);

export type Author = Static<typeof authorShape>;

export interface Authored {
  status?: { author?: Author };
}

/** Refuses a status update that changes the author. */
export function authorCauses({ status }: Authored, old: Authored): Cause[] {
  return isDeepStrictEqual(status?.author, old.status?.author)
    ? []
    : [forbidden('status.author', 'is set by the API server')];
}
