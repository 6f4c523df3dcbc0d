/** Sends an email through the SMTP server that is configured in the Secret kube-system/gantry-mail. */
import { systemNamespace } from '../../../api/kinds/names.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { systemSecureContext } from '../../../lib/outbound/system-cas.ts';
import { decodeSecretValues } from './secret-values.ts';

export interface Mail {
  to: readonly string[];
  /**
   * The ID of the alert message, which stays the same when the message is resent. It goes into the Message-ID
   * header, so that recipients can detect duplicates.
   */
  id: string;
  subject: string;
  text: string;
}

export interface MailLimits {
  client: Client;
  timeoutMs: number;
}

/** Matches the domain in `ops@example.com` and in `Gantry <ops@example.com>`. */
const domainOf = /@([^@>\s]+)>?\s*$/;
const secretKey = { namespace: systemNamespace, name: 'gantry-mail' };

/**
 * Sends the email. If the server rejected only some recipients, returns a message that lists them. Throws an
 * error with the cause if the email was not sent at all.
 */
export async function sendMail(
  { to, id, subject, text }: Mail,
  { client, timeoutMs }: MailLimits,
): Promise<string | undefined> {
  const { url, from } = await serverOf(client);
  const { createTransport } = await import('nodemailer');
  const { protocol, hostname, port, username, password } = new URL(url);
  const transport = createTransport({
    host: hostname.replace(/^\[|\]$/g, ''),
    secure: protocol === 'smtps:',
    ...(port === '' ? {} : { port: Number(port) }),
    ...(username === ''
      ? {}
      : {
          auth: { user: decodeURIComponent(username), pass: decodeURIComponent(password) },
          // Require TLS when logging in. Otherwise a man in the middle could strip STARTTLS and read the
          // password.
          requireTLS: true,
        }),
    tls: { secureContext: systemSecureContext() },
    connectionTimeout: timeoutMs,
    greetingTimeout: timeoutMs,
    socketTimeout: timeoutMs,
    // The email's content comes from users, so do not let it attach local files or fetch URLs.
    disableFileAccess: true,
    disableUrlAccess: true,
  });
  try {
    const [, domain = ''] = domainOf.exec(from) ?? [];
    const messageId = `<${id}@${domain}>`;
    const { rejected = [] } = await transport.sendMail({
      from,
      to: [...to],
      subject,
      text,
      messageId,
      headers: { 'Auto-Submitted': 'auto-generated' },
    });
    return rejected.length === 0
      ? undefined
      : `the mail server rejected these recipients: ${rejected.join(', ')}`;
  } finally {
    transport.close();
  }
}

async function serverOf(client: Client): Promise<{ url: string; from: string }> {
  const where = `Secret ${secretKey.namespace}/${secretKey.name}`;
  const secret = await client.get(Secret, secretKey).catch((error: unknown) => {
    if (!hasReason(error, 'NotFound')) throw error;
    throw new ApiError(
      'NotFound',
      `${where} not found; create it with the keys "url" and "from" to configure the mail server`,
    );
  });
  const { url = '', from = '' } = decodeSecretValues(secret);
  if (!URL.canParse(url) || !/^smtps?:$/.test(new URL(url).protocol) || new URL(url).hostname === '')
    throw new ApiError(
      'BadRequest',
      `${where} must have a key "url" with an SMTP URL, such as smtp://user:password@mail.example.com:587`,
    );
  if (!domainOf.test(from))
    throw new ApiError('BadRequest', `${where} must have a key "from" with the sender's email address`);
  return { url, from };
}
