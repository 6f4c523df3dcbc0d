/**
 * Shares the evaluator of expensive expressions between namespaces. Each may have one request waiting or in progress,
 * so it delays another namespace by one request at most, and keeps only one of the controller's workers waiting.
 */
import type { EvaluationRequest, EvaluationResult } from './evaluation.ts';
import type { Evaluator } from './evaluation-process.ts';

/** The namespace already has a request in progress. */
export class EvaluatorBusy extends Error {}

export class SharedEvaluator {
  readonly #evaluator: Evaluator;
  readonly #busy = new Set<string>();

  constructor(evaluator: Evaluator) {
    this.#evaluator = evaluator;
  }

  isBusyFor(namespace: string): boolean {
    return this.#busy.has(namespace);
  }

  /** Throws EvaluatorBusy. */
  async evaluate(namespace: string, request: EvaluationRequest): Promise<EvaluationResult> {
    if (this.#busy.has(namespace)) throw new EvaluatorBusy();
    this.#busy.add(namespace);
    try {
      return await this.#evaluator(request);
    } finally {
      this.#busy.delete(namespace);
    }
  }
}
