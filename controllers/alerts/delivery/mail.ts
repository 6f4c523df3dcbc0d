/** Sends a message through the mail server that the Secret `gantry-mail` in kube-system names. */
import { systemNamespace } from '../../../api/kinds/names.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { textsOf } from './secret-texts.ts';

export interface Mail {
  to: readonly string[];
  /** Tells repeats. */
  id: string;
  subject: string;
  text: string;
}

export interface MailLimits {
  client: Client;
  timeoutMs: number;
}

/** Of `ops@example.com`, and of `Gantry <ops@example.com>`. */
const domainOf = /@([^@>\s]+)>?\s*$/;
const secretKey = { namespace: systemNamespace, name: 'gantry-mail' };

/** Resolves with whom the server refused, if it took others. Throws an error that says why it did not go. */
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
          // Else whoever is on the way could say that the server has none, and read the password.
          requireTLS: true,
        }),
    connectionTimeout: timeoutMs,
    greetingTimeout: timeoutMs,
    socketTimeout: timeoutMs,
    // What users wrote is text: it names no files or addresses to send along.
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
    return rejected.length === 0 ? undefined : `the mail server refused ${rejected.join(', ')}`;
  } finally {
    transport.close();
  }
}

async function serverOf(client: Client): Promise<{ url: string; from: string }> {
  const where = `secret ${secretKey.namespace}/${secretKey.name}`;
  const secret = await client.get(Secret, secretKey).catch((error: unknown) => {
    if (!hasReason(error, 'NotFound')) throw error;
    throw new ApiError('NotFound', `there is no ${where}: it says which mail server to use`);
  });
  const { url = '', from = '' } = textsOf(secret);
  if (!URL.canParse(url) || !/^smtps?:$/.test(new URL(url).protocol) || new URL(url).hostname === '')
    throw new ApiError(
      'BadRequest',
      `${where} wants a key url such as smtp://user:password@mail.example.com:587`,
    );
  if (!domainOf.test(from))
    throw new ApiError('BadRequest', `${where} wants a key from: the address that mail comes from`);
  return { url, from };
}
