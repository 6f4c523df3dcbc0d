/**
 * Converts custom resources between API versions by calling the conversion webhook of their
 * CustomResourceDefinition.
 */

import { messageOf } from '../../../lib/errors.ts';
import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import type { Random } from '../../../lib/random.ts';
import type { ClientConfig } from '../../kinds/custom/client-config.ts';
import type { ConversionWebhook } from '../../kinds/define-kind.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { newUid } from '../objects/object-lifecycle.ts';
import type { ExtensionClient } from './extension-client.ts';

const conversionTimeoutMs = 30_000;
/**
 * Objects are sent to a conversion webhook in batches of about this size, one batch per ConversionReview.
 * Batching keeps the webhook's responses below the maximum body size.
 */
const maxBytes = 1024 * 1024;

interface Converter {
  extensions: ExtensionClient;
  random: Random;
  conversion: ConversionWebhook;
  signal: AbortSignal;
}

/**
 * Converts the objects in batches and returns them in the same order. Throws ApiError InternalError with the
 * same messages as Kubernetes.
 */
export async function convertObjects(
  converter: Converter,
  objects: readonly AnyObject[],
  apiVersion: string,
): Promise<AnyObject[]> {
  const converted: AnyObject[] = [];
  for (let start = 0; start < objects.length;) {
    let [end, bytes] = [start, 0];
    while (end < objects.length && (end === start || bytes < maxBytes))
      bytes += JSON.stringify(objects[end++]).length;
    converted.push(...(await convertSome(converter, objects.slice(start, end), apiVersion)));
    start = end;
  }
  return converted;
}

async function convertSome(
  { extensions, random, conversion, signal }: Converter,
  objects: readonly AnyObject[],
  desiredAPIVersion: string,
): Promise<AnyObject[]> {
  const { clientConfig, conversionReviewVersions } = conversion;
  const version = conversionReviewVersions.find((each) => each === 'v1' || each === 'v1beta1') ?? 'v1';
  const uid = newUid(random);
  const body = {
    kind: 'ConversionReview',
    apiVersion: `apiextensions.k8s.io/${version}`,
    request: { uid, desiredAPIVersion, objects },
  };
  const { apiVersion, kind } = objects[0]!;
  const fail = (why: string): ApiError =>
    new ApiError('InternalError', `conversion webhook for ${apiVersion}, Kind=${kind} ${why}`);
  const review = await extensions
    .post(clientConfig as ClientConfig, { body, timeoutMs: conversionTimeoutMs, signal })
    .catch((error) => {
      throw fail(`failed: ${messageOf(error)}`);
    });
  const response = isJsonObject(review) ? review['response'] : undefined;
  if (!isJsonObject(response)) throw fail('failed: no response provided');
  const problem = problemOf(response, uid);
  if (problem !== undefined) throw fail(`failed: ${problem}`);
  const given = Array.isArray(response['convertedObjects']) ? response['convertedObjects'] : [];
  if (given.length !== objects.length)
    throw fail(`returned ${given.length} objects, expected ${objects.length}`);
  return given.map((each: unknown, index) => {
    const object = (isJsonObject(each) ? each : {}) as AnyObject;
    const wrong = mismatch(object, objects[index]!, { desiredAPIVersion, index });
    if (wrong !== undefined) throw fail(`returned invalid object${wrong}`);
    const { labels, annotations } = object.metadata;
    const { labels: _labels, annotations: _annotations, ...kept } = objects[index]!.metadata;
    // Labels and annotations are the only metadata that a conversion webhook may change.
    return {
      ...object,
      metadata: { ...kept, ...(labels ? { labels } : {}), ...(annotations ? { annotations } : {}) },
    };
  });
}

function problemOf({ uid, result }: JsonObject, asked: string): string | undefined {
  if (uid !== asked)
    return `expected response.uid=${JSON.stringify(asked)}, got ${JSON.stringify(uid ?? '')}`;
  const { status = '', message = '' } = isJsonObject(result) ? result : {};
  if (status === 'Success') return undefined;
  return String(message) || `response.result.status was '${String(status)}', not 'Success'`;
}

function mismatch(
  object: AnyObject,
  original: AnyObject,
  { desiredAPIVersion, index }: { desiredAPIVersion: string; index: number },
): string | undefined {
  if (object.apiVersion !== desiredAPIVersion)
    return ` at index ${index}: invalid groupVersion (expected ${desiredAPIVersion}, received ${object.apiVersion})`;
  if (object.kind !== original.kind)
    return ` at index ${index}: invalid kind (expected ${original.kind}, received ${object.kind})`;
  const fields = { name: 'name', namespace: 'namespace', uid: 'UID' } as const;
  for (const [field, word] of Object.entries(fields)) {
    const [before = '', now = ''] = [original, object].map((each) => each.metadata?.[field as 'name']);
    if (before !== now) return `: must have the same ${word}: ${before} != ${now}`;
  }
  return undefined;
}
