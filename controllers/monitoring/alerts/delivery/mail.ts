/** Sends an email through the SMTP server that is configured in the Secret kube-system/gantry-mail. */
import { systemNamespace } from '../../../../api/kinds/names.ts';
import { Secret } from '../../../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../../../api/meta/api-error.ts';
import type { Client } from '../../../../client/client.ts';
import { isLoopback } from '../../../../lib/ip-address.ts';
import { systemSecureContext } from '../../../../lib/outbound/system-cas.ts';
import { decodeSecretValues } from './secret-values.ts';
import { parseSmtpUrl, type SmtpServer } from './smtp-url.ts';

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
  const { server, from, ca } = await serverOf(client);
  const { createTransport } = await import('nodemailer');
  // Do not verify a local relay's certificate: relays such as Postfix offer STARTTLS with a self-signed one.
  // Without a login, Gantry would also send to that relay without TLS, so verification protects nothing.
  const isLocalRelay = isLoopback(server.host) && !server.auth && !server.secure && !ca;
  const transport = createTransport({
    ...server,
    // Require TLS when logging in. Otherwise a man in the middle could strip STARTTLS and read the password.
    requireTLS: server.auth !== undefined || Boolean(ca),
    tls: ca ? { ca } : { secureContext: systemSecureContext(), rejectUnauthorized: !isLocalRelay },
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

async function serverOf(client: Client): Promise<{ server: SmtpServer; from: string; ca: string }> {
  const where = `Secret ${secretKey.namespace}/${secretKey.name}`;
  const secret = await client.get(Secret, secretKey).catch((error: unknown) => {
    if (!hasReason(error, 'NotFound')) throw error;
    throw new ApiError(
      'NotFound',
      `${where} not found; create it with the keys "url" and "from" to configure the mail server`,
    );
  });
  const { url = '', from: sender = '', 'ca.crt': ca = '' } = decodeSecretValues(secret);
  // A value from an env file keeps its quotes, which nodemailer refuses.
  const from = sender.replace(/^"([^"]*)"\s*$/, '$1');
  const server = parseSmtpUrl(url);
  if (!server)
    throw new ApiError(
      'BadRequest',
      `${where} must have a key "url" with an SMTP URL, such as smtp://user:password@mail.example.com:587`,
    );
  if (!domainOf.test(from))
    throw new ApiError('BadRequest', `${where} must have a key "from" with the sender's email address`);
  return { server, from, ca };
}
