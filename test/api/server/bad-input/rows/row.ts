/**
 * A test case for a rejected request, with the expected response. The server has one Job, `kept`, in
 * `default`.
 */

export interface TestRequest {
  method?: string;
  path?: string;
  body?: string | Buffer;
  headers?: Record<string, string>;
  anonymous?: boolean;
}

export type Row = [name: string, sent: TestRequest, status: number, reason: string, says: RegExp];

export const jobs = '/apis/gantry.dev/v1/namespaces/default/jobs';
export const strict = `${jobs}?fieldValidation=Strict`;
export const mergeType = { 'content-type': 'application/merge-patch+json' };
export const jsonPatchType = { 'content-type': 'application/json-patch+json' };
export const strategicType = { 'content-type': 'application/strategic-merge-patch+json' };

/** Returns the JSON of a valid Job, with `spec` and `metadata` merged in. */
export function job(spec: object = {}, metadata: object = {}): string {
  return JSON.stringify({
    metadata: { name: 'x', ...metadata },
    spec: { template: { spec: { containers: [container()] } }, ...spec },
  });
}

export function container(fields: object = {}): object {
  return { name: 'main', image: 'busybox', ...fields };
}

/**
 * Returns the JSON of a valid Job, with `fields` merged into its container and `taskSpec` into its task spec.
 */
export function jobOf(fields: object, taskSpec: object = {}): string {
  return job({ template: { spec: { containers: [container(fields)], ...taskSpec } } });
}
