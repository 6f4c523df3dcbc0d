/** Finds the WorkflowTemplates that a workflow in a manifest names. */
import type { WorkflowSpec } from '../../api/kinds/workflows/workflow.ts';

/** Returns the templates that a spec runs or calls. The spec comes from a manifest, so it may be malformed. */
export function templatesNamedIn({ template, steps, onExit }: WorkflowSpec): string[] {
  const called = [steps, onExit].flat().map((step) => step?.workflow?.template);
  return [template, ...called].filter((name) => name !== undefined);
}
