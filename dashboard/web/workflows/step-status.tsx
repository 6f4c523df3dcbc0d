/** Shows the phase of a workflow's step with the icons of the health states. */

import { awaitsApproval, type StepSummary } from '../../../api/kinds/workflows/step-summaries.ts';
import type { HealthState } from '../../../api/meta/health.ts';
import { Status } from '../ui/status.tsx';

export const stepLooks: Record<StepSummary['phase'], HealthState> = {
  Waiting: 'Suspended',
  Running: 'Progressing',
  Complete: 'Complete',
  Failed: 'Failed',
  Skipped: 'Suspended',
};

export function StepStatus({ of: step }: { of: StepSummary }) {
  return <Status state={stepLooks[step.phase]} text={awaitsApproval(step) ? 'Approval' : step.phase} />;
}
