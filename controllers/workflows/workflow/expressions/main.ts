/** The process that evaluates expensive workflow expressions, one request at a time (see evaluation-process.ts). */
import { runInNewContext } from 'node:vm';
import { hasCode } from '../../../../lib/errors.ts';
import { type EvaluationRequest, type EvaluationResult, evaluateRequest, tooCostly } from './evaluation.ts';

/** Stops an operation that takes far longer than its cost says, even if the controllers have exited meanwhile. */
const timeoutMs = 30_000;

function evaluateInTime(request: EvaluationRequest): EvaluationResult {
  try {
    return runInNewContext(
      'evaluate()',
      { evaluate: () => evaluateRequest(request) },
      { timeout: timeoutMs },
    );
  } catch (error) {
    if (!hasCode(error, 'ERR_SCRIPT_EXECUTION_TIMEOUT')) throw error;
    return tooCostly(`more than ${timeoutMs / 1000} seconds`);
  }
}

// The callback receives the error if the controllers have exited. This process then ends, because it has no work.
process.on('message', (request: EvaluationRequest) => process.send?.(evaluateInTime(request), () => {}));
