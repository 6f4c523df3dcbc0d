/**
 * Receives the push webhooks of GitHub, GitLab and Gitea. A request only makes the deployer check the repository, so its
 * body is never parsed, and a replayed request can deploy nothing that is not in Git.
 */
import { createHmac, randomBytes } from 'node:crypto';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { webhookSecretName } from '../../../api/kinds/applications/application-names.ts';
import { type Application, Secret } from '../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { ownerReference } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { isSameSecret } from '../../../lib/same-secret.ts';

/** GitHub's limit. */
const maxBodyBytes = 25 * 1024 ** 2;

export interface WebhookOptions {
  /** Returns the shared secret, or undefined until it has been read. */
  secret(): string | undefined;
  /** The response waits for this. */
  onPush(): unknown;
}

export function webhookServer({ secret, onPush }: WebhookOptions): Server {
  const answerTo = async (request: IncomingMessage): Promise<[number, string]> => {
    const key = secret();
    if (request.method !== 'POST')
      return [405, 'this is the webhook of a Gantry application; it accepts only POST'];
    if (!key) return [503, 'the deployer has not read its webhook secret yet'];
    const hmac = createHmac('sha256', key);
    let bytes = 0;
    for await (const chunk of request as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > maxBodyBytes) return [413, 'the body is larger than 25 MiB'];
      hmac.update(chunk);
    }
    const digest = hmac.digest('hex');
    const proofs = {
      'x-hub-signature-256': `sha256=${digest}`,
      'x-gitea-signature': digest,
      'x-gitlab-token': key,
    };
    if (
      !Object.entries(proofs).some(([header, expected]) =>
        isSameSecret(String(request.headers[header] ?? ''), expected),
      )
    )
      return [401, "the signature is missing or wrong; set the webhook's secret to that of the application"];
    await onPush();
    return [202, 'checking the repository'];
  };
  return createServer({ requestTimeout: 30_000, headersTimeout: 30_000 }, (request, response) => {
    answerTo(request).then(
      ([status, text]) => response.writeHead(status, { 'content-type': 'text/plain' }).end(`${text}\n`),
      () => response.destroy(),
    );
  });
}

/** Returns the key `secret` of the application's webhook Secret, after creating the Secret if it does not exist. */
export async function ensureWebhookSecret(client: Client, application: Application): Promise<string> {
  const key = {
    namespace: application.metadata.namespace,
    name: webhookSecretName(application.metadata.name),
  };
  const { data } =
    (await client.get(Secret, key).catch(undefinedIfNotFound)) ??
    (await client.create(Secret, {
      metadata: { ...key, ownerReferences: [ownerReference(application)] },
      stringData: { secret: randomBytes(24).toString('hex') },
    }));
  return Buffer.from(data?.['secret'] ?? '', 'base64')
    .toString()
    .trim();
}
