/**
 * The master's state, filtered for one caller of the operator API. A principal that is configured as an
 * operator sees all frameworks. Any other principal sees only its own.
 */
import type { Framework } from '../../api/kinds/resources.ts';
import type { Master } from '../master/master.ts';

export interface MasterView extends Pick<Master, 'id' | 'facts' | 'speakerOf'> {
  /** Whether the caller may change agents and reservations. */
  isOperator: boolean;
  canAccess(framework: Framework): boolean;
}

/**
 * Returns the view of the master that this caller may see. `principal` is undefined if the master has no
 * credentials configured. Such a master serves only the user who started it, and treats that user as an
 * operator.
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
