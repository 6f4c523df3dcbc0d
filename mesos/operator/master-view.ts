/**
 * The master's state, filtered for one caller of the operator API. A principal that is configured as an
 * operator sees all frameworks. Any other principal sees only its own.
 */
import type { Framework } from '../../api/kinds/resources.ts';
import type { Master } from '../master/master.ts';

export interface MasterView extends Pick<Master, 'id' | 'facts' | 'speakerOf'> {
  /** Whether the caller is a Mesos operator, who may modify Mesos agents and resource reservations. */
  isOperator: boolean;
  canAccess(framework: Framework): boolean;
}

/**
 * Returns a view of the Mesos master that is limited to what the caller may see. `principal` is the caller's
 * identity, and is undefined if the master has no credentials configured. A master without credentials serves
 * only the user who started it, and treats that user as an operator (administrator).
 */
export function viewFor(
  master: Master,
  principal: string | undefined,
  operators: readonly string[],
): MasterView {
  const isOperator = principal === undefined || operators.includes(principal);
  return {
    id: master.id,
    facts: master.facts,
    speakerOf: (id) => master.speakerOf(id),
    isOperator,
    canAccess: ({ spec }) => isOperator || spec.principal === principal,
  };
}
