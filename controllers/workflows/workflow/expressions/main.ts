/** The process that evaluates expensive workflow expressions, one request at a time (see evaluation-process.ts). */
import { runInNewContext } from 'node:vm';
import { hasCode } from '../../../../lib/errors.ts';
import { type EvaluationRequest, type EvaluationResult, evaluateRequest, tooCostly } from './evaluation.ts';

/** The limit of one evaluation. This child process enforces it itself, because its parent may have exited. */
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

// The empty callback ignores the send error if the controllers have exited. This process then exits by itself.
process.on('message', (request: EvaluationRequest) => process.send?.(evaluateInTime(request), () => {}));
