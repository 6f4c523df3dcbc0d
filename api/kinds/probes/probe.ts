/**
 * Probe: asks something as its clients would, at intervals, and keeps how often it was answered. Unlike the probes of containers,
 * it changes nothing: it tells people.
 */
import type { Static } from 'typebox';
import { humanDuration } from '../../../lib/duration.ts';
import type { Cause } from '../../meta/api-error.ts';
import { notificationsShape, notifyShape } from '../alerts/notify.ts';
import { notifyCauses, urlProblem } from '../alerts/notify-rules.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  count,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { availabilityIn, budgetLeft, dayMs, hourMs, percent } from './availability.ts';
import { dnsServerOf } from './dns-server.ts';
import { stateOf } from './probe-state.ts';

const host = text('A name or an address; a service of the cluster by the names that its tasks use.', {
  minLength: 1,
  maxLength: 253,
  pattern: '^[A-Za-z0-9_.:-]+$',
});
const port = count('Its port.', { minimum: 1, maximum: 65535 });

const httpShape = closedObject(
  {
    url: text('What to get: http:// or https://. Redirects are followed.', { minLength: 1, maxLength: 2048 }),
    status: optional(
      count('The status that the answer must have. Default: any from 200 to 299.', {
        minimum: 100,
        maximum: 599,
      }),
    ),
    text: optional(
      text('What must stand in the first megabyte of the answer.', { minLength: 1, maxLength: 1024 }),
    ),
    caBundle: optional(
      text('Who signed its certificate: PEM in base64. Default: the authorities that Node.js trusts.'),
    ),
  },
  { description: 'Gets a page.' },
);

const dnsShape = closedObject(
  {
    name: text('What to look up.', { minLength: 1, maxLength: 253 }),
    type: withDefault(oneOf(['A', 'AAAA', 'CNAME', 'MX', 'NS', 'SRV', 'TXT'], 'Type of the records.'), 'A'),
    answer: optional(text('What must be among the answers.', { minLength: 1, maxLength: 1024 })),
    server: optional(
      text('Address of the server to ask, with :port unless that is 53. Default: those of the machine.'),
    ),
  },
  { description: 'Looks up a name.' },
);

const specShape = closedObject(
  {
    http: optional(httpShape),
    tcp: optional(closedObject({ host, port }, { description: 'Connects.' })),
    grpc: optional(
      closedObject(
        {
          host,
          port,
          service: optional(text('Which service. Default: the server itself.', { maxLength: 253 })),
        },
        { description: 'Asks grpc.health.v1.Health, without TLS.' },
      ),
    ),
    dns: optional(dnsShape),
    periodSeconds: withDefault(count('How often it is asked.', { minimum: 5, maximum: 3600 }), 30),
    timeoutSeconds: withDefault(count('How long an answer may take.', { minimum: 1, maximum: 30 }), 5),
    failureThreshold: withDefault(
      count('Bad answers in a row that make it Down.', { minimum: 1, maximum: 100 }),
      2,
    ),
    certificateDays: withDefault(
      count('Days before the end of its certificate from which on that is told.', { maximum: 365 }),
      14,
    ),
    objective: optional(
      text('The share of good answers over 30 days that it is to have, such as 99.9%.', {
        pattern: '^[1-9][0-9](\\.[0-9]{1,4})?%$',
      }),
    ),
    notify: optional(notifyShape),
  },
  { description: 'What to ask, and how often.' },
);

const bucketsShape = (size: string) =>
  optional(
    list(
      closedObject({ from: time('Its beginning.'), good: count('Good answers.'), bad: count('Bad ones.') }),
      size,
    ),
  );

const statusShape = closedObject(
  {
    state: optional(oneOf(['Up', 'Down'], 'What the last answers say.')),
    since: optional(time('Since when.')),
    message: optional(text('Why the last answer was bad.')),
    latencyMilliseconds: optional(count('How long the last good answer took.')),
    failures: optional(count('Bad answers in a row.')),
    lastProbeTime: optional(time('When it was last asked, up to a minute before.')),
    certificateEndTime: optional(time('When its certificate ends.')),
    history: optional(
      closedObject(
        {
          minutes: bucketsShape('Of five minutes each.'),
          hours: bucketsShape('Of an hour each.'),
          days: bucketsShape('Of a day each.'),
        },
        { description: 'How the answers were. Where nobody asked, there are none.' },
      ),
    ),
    observedGeneration: optional(count('The generation of the spec that was last asked for.')),
    notifications: optional(notificationsShape),
  },
  { description: 'What came of it.' },
);

const description = 'Asks a service as its clients would, and keeps how available it is.';

const probeShape = objectShape(
  names.Probe,
  { spec: specShape, status: withDefault(statusShape, {}) },
  description,
);

export type Probe = Static<typeof probeShape>;

const shareColumn = (name: string, windowMs: number) => ({
  name,
  type: 'string' as const,
  description: `Good answers of the last ${humanDuration(windowMs)}.`,
  cell: ({ status }: Probe, nowMs: number) =>
    percent(availabilityIn(status.history ?? {}, windowMs, nowMs)) ?? '',
});

export const probeKind = defineKind<Probe>({
  ...names.Probe,
  description,
  schema: probeShape,
  statusSubresource: true,
  columns: [
    nameColumn,
    { name: 'State', type: 'string', description: 'Up, Down, or Unknown when nobody asks.', cell: stateOf },
    {
      name: 'Since',
      type: 'string',
      description: 'For how long it has been so.',
      cell: ({ status: { since } }, nowMs) =>
        since === undefined ? '' : humanDuration(nowMs - Date.parse(since)),
    },
    {
      name: 'Latency',
      type: 'string',
      description: 'How long the last good answer took.',
      cell: ({ status: { latencyMilliseconds: ms } }) => (ms === undefined ? '' : `${ms}ms`),
    },
    shareColumn('1h', hourMs),
    shareColumn('1d', dayMs),
    shareColumn('30d', 30 * dayMs),
    {
      name: 'Budget',
      type: 'string',
      description: 'What is left of the failures that the objective allows.',
      cell: ({ spec, status }, nowMs) => {
        const left = budgetLeft(status.history ?? {}, spec, nowMs);
        return left === undefined ? '' : `${Math.floor(left * 100)}%`;
      },
    },
    ageColumn,
    {
      name: 'Why',
      type: 'string',
      priority: 1,
      description: 'Why the last answer was bad.',
      cell: ({ status }) => status.message ?? '',
    },
  ],
  strategy: { validate: probeCauses },
});

function probeCauses({ spec }: Probe): Cause[] {
  const { http, tcp, grpc, dns, timeoutSeconds, periodSeconds, notify } = spec;
  const asked = [http, tcp, grpc, dns].filter((each) => each !== undefined).length;
  const problem = http && urlProblem(http.url);
  return [
    ...(asked === 1 ? [] : [{ field: 'spec', message: 'wants one of http, tcp, grpc and dns' }]),
    ...(problem ? [{ field: 'spec.http.url', message: `${JSON.stringify(http.url)} ${problem}` }] : []),
    ...(dns?.server === undefined || dnsServerOf(dns.server)
      ? []
      : [
          {
            field: 'spec.dns.server',
            message: `${JSON.stringify(dns.server)} is no address such as 10.0.0.2 or 10.0.0.2:5353`,
          },
        ]),
    ...(timeoutSeconds > periodSeconds
      ? [{ field: 'spec.timeoutSeconds', message: 'must not be more than periodSeconds' }]
      : []),
    ...notifyCauses(notify, 'spec.notify'),
  ];
}
