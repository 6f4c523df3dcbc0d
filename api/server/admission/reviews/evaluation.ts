/**
 * Evaluates the CEL expressions of one admission policy for one request.
 *
 * Invariants:
 * - The expressions share one budget (api/kinds/custom/cel-budget.ts).
 * - Each policy variable has a bounded size, even if it is built from other variables.
 */
import { firstLineOf } from '../../../../lib/errors.ts';
import { CelBudget } from '../../../kinds/custom/cel-budget.ts';
import type { CelProgram } from '../../../kinds/custom/cel-program.ts';
import { sizeOf } from '../../../kinds/custom/validation-rules.ts';

/** The variables available to CEL expressions, by name. */
export type CelVariables = Readonly<Record<string, unknown>>;

export interface Expression {
  expression: string;
  program: CelProgram;
}

const maxMembers = 100_000;
const maxText = 3 * 1024 * 1024;

export class Evaluation {
  readonly #known: Record<string, unknown>;
  #size: ReturnType<typeof sizeOf>;
  readonly #budget: CelBudget;

  constructor({ authorizer, ...known }: CelVariables, budget = new CelBudget()) {
    this.#budget = budget;
    this.#size = sizeOf(known);
    this.#known = { ...known, authorizer, variables: Object.create(null) };
  }

  /** Evaluates one expression. Throws if evaluation fails or the total cost budget is exceeded. */
  run(program: CelProgram): unknown {
    this.#budget.expect(program.costOf(this.#size));
    return program.run(this.#known, this.#budget);
  }

  /** Like `run`, but returns the message of an error. */
  attempt({ expression, program }: Expression): { value: unknown } | { error: string } {
    try {
      return { value: this.run(program) };
    } catch (error) {
      return { error: `expression '${expression}' resulted in error: ${firstLineOf(error)}` };
    }
  }

  /** Returns whether a policy's match conditions hold, or the first error if none of them is false. */
  match(conditions: readonly Expression[]): boolean | { error: string } {
    const outcomes = conditions.map((condition) => this.attempt(condition));
    if (outcomes.some((outcome) => 'value' in outcome && outcome.value !== true)) return false;
    return outcomes.find((outcome) => 'error' in outcome) ?? true;
  }

  /**
   * Evaluates the policy's variables in order. If a variable fails to evaluate, the error is thrown only in
   * expressions that reference it.
   */
  define(variables: readonly { name: string; program: CelProgram }[]): void {
    for (const { name, program } of variables) {
      const read = this.#outcomeOf(program);
      Object.defineProperty(this.#known['variables'], name, { enumerable: true, get: read });
    }
  }

  #outcomeOf(program: CelProgram): () => unknown {
    try {
      const value = this.run(program);
      const { members, text } = sizeOf(value);
      if (members > maxMembers || text > maxText)
        throw new Error(
          `the value of a policy variable exceeds the size limit of ${maxMembers} items or ${maxText} characters`,
        );
      this.#size = { members: Math.max(members, this.#size.members), text: Math.max(text, this.#size.text) };
      return () => value;
    } catch (error) {
      return () => {
        throw error;
      };
    }
  }
}
