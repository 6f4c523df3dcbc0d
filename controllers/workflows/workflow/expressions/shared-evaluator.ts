/**
 * Shares the evaluator of expensive expressions between namespaces. A namespace may have one request queued or
 * running, so it delays another namespace by one request at most, and blocks only one of the controller's workers.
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

  /** Throws EvaluatorBusy if the namespace already has a request in progress. */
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
