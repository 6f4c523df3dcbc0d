/**
 * Probe is a black-box uptime check. It periodically sends a request to a target, as a client would, and
 * records the target's availability. Unlike a container probe, it only reports and alerts, and never affects
 * tasks.
 */
import type { Static } from 'typebox';
import { humanDuration } from '../../../lib/duration.ts';
import type { Cause } from '../../meta/api-error.ts';
import { notificationsShape, notifyShape } from '../alerts/notify.ts';
import { notifyCauses, urlProblem } from '../alerts/notify-rules.ts';
import { ageColumn, defineKind, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  count,
  describedObject,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { availabilityIn, budgetLeft, dayMs, hourMs, percent } from './availability.ts';
import { parseDnsServer } from './dns-server.ts';
import { currentProbeState } from './probe-state.ts';

const host = text(
  'The hostname or IP address of the target. A Service in the cluster can be addressed by the same DNS names that tasks use.',
  {
    minLength: 1,
    maxLength: 253,
    pattern: '^[A-Za-z0-9_.:-]+$',
    expected: 'a hostname or IP address without a scheme or path, such as db.example.com',
  },
);
const port = count('The port of the target.', { minimum: 1, maximum: 65535 });

const httpShape = describedObject('Checks the target with an HTTP GET request.', {
  url: text('The http:// or https:// URL to request with GET. Redirects are followed.', {
    minLength: 1,
    maxLength: 2048,
  }),
  status: optional(
    count('The expected HTTP status code. If unset, any code from 200 to 299 is a success.', {
      minimum: 100,
      maximum: 599,
    }),
  ),
  text: optional(
    text('Text that must appear in the first megabyte of the response body.', {
      minLength: 1,
      maxLength: 1024,
    }),
  ),
  caBundle: optional(
    text(
      "Base64-encoded PEM CA certificates used to verify the server's certificate. Defaults to the CAs that Node.js trusts.",
    ),
  ),
});

const dnsShape = describedObject('Checks that a DNS name resolves.', {
  name: text('The DNS name to look up.', { minLength: 1, maxLength: 253 }),
  type: withDefault(
    oneOf(['A', 'AAAA', 'CNAME', 'MX', 'NS', 'SRV', 'TXT'], 'The type of DNS record to look up.'),
    'A',
  ),
  answer: optional(
    text('A value that must appear among the returned records.', { minLength: 1, maxLength: 1024 }),
  ),
  server: optional(
    text(
      'The IP address of the DNS server to query, with :port if the port is not 53. Defaults to the resolvers of the machine that runs the check.',
    ),
  ),
});

const specShape = describedObject('The target to check, and how often to check it.', {
  http: optional(httpShape),
  tcp: optional(describedObject('Checks that a TCP connection to the target can be opened.', { host, port })),
  grpc: optional(
    describedObject(
      'Checks the target with the gRPC health checking protocol (grpc.health.v1.Health), without TLS.',
      {
        host,
        port,
        service: optional(
          text(
            'The name of the gRPC service to check. If unset, the overall health of the server is checked.',
            { maxLength: 253 },
          ),
        ),
      },
    ),
  ),
  dns: optional(dnsShape),
  periodSeconds: withDefault(
    count('The number of seconds between checks.', { minimum: 5, maximum: 3600 }),
    30,
  ),
  timeoutSeconds: withDefault(
    count('The number of seconds after which a check times out.', { minimum: 1, maximum: 30 }),
    5,
  ),
  failureThreshold: withDefault(
    count('The number of consecutive failed checks after which the state becomes Down.', {
      minimum: 1,
      maximum: 100,
    }),
    2,
  ),
  certificateDays: withDefault(
    count("Raises an alert when the target's TLS certificate expires within this number of days.", {
      maximum: 365,
    }),
    14,
  ),
  objective: optional(
    text(
      'The availability objective (SLO): the percentage of checks that must succeed over 30 days, such as 99.9%.',
      {
        pattern: '^[1-9][0-9](\\.[0-9]{1,4})?%$',
        expected: 'a percentage from 10% to 99.9999% without a space, such as 99.9%',
      },
    ),
  ),
  notify: optional(notifyShape),
});

const bucketsShape = (size: string) =>
  optional(
    list(
      closedObject({
        from: time(
          "The start of the five-minute, one-hour or one-day period that this entry of the Probe's history covers.",
        ),
        good: count('The number of successful checks in the period that starts at `from`.'),
        bad: count("The number of failed checks in this entry's five-minute, one-hour or one-day period."),
      }),
      size,
    ),
  );

const statusShape = describedObject(
  "The current state of the Probe's target, and the history of check results.",
  {
    state: optional(
      oneOf(['Up', 'Down'], 'Whether the target is Up or Down, according to the most recent checks.'),
    ),
    since: optional(time("The time at which the target's state last changed to Up or Down.")),
    message: optional(text('The reason why the last check failed.')),
    latencyMilliseconds: optional(count('The duration of the last successful check, in milliseconds.')),
    failures: optional(count('The number of consecutive failed checks.')),
    lastProbeTime: optional(
      time(
        'The time of the last check. It may lag by up to a minute, because the status is not written after every check.',
      ),
    ),
    certificateEndTime: optional(time("The time at which the target's TLS certificate expires.")),
    history: optional(
      describedObject(
        'The number of successful and failed checks per five minutes, per hour and per day. Periods without any checks are omitted.',
        {
          minutes: bucketsShape('The number of successful and failed checks in each five-minute period.'),
          hours: bucketsShape('The number of successful and failed checks in each one-hour period.'),
          days: bucketsShape('The results of the checks, aggregated per day.'),
        },
      ),
    ),
    observedGeneration: optional(
      count("The Probe's metadata.generation at the time it last checked its target."),
    ),
    notifications: optional(notificationsShape),
  },
);

const description =
  'Periodically checks a service over the network, as its clients would, and records its availability. The checks run in the probe controller, not in the tasks of the service.';

const probeShape = objectShape(names.Probe, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type Probe = Static<typeof probeShape>;

const shareColumn = (name: string, windowMs: number) =>
  textColumn(
    name,
    `The percentage of successful checks in the last ${humanDuration(windowMs)}.`,
    ({ status }: Probe, nowMs: number) =>
      percent(availabilityIn(status.history ?? {}, windowMs, nowMs)) ?? '',
  );

export const probeKind = defineKind<Probe>({
  ...names.Probe,
  schema: probeShape,
  columns: [
    nameColumn,
    textColumn(
      'State',
      'The state of the probed target: Up or Down, or Unknown if no check has run recently.',
      currentProbeState,
    ),
    textColumn('Since', 'The time since the probe last changed state.', ({ status: { since } }, nowMs) =>
      since === undefined ? '' : humanDuration(nowMs - Date.parse(since)),
    ),
    textColumn(
      'Latency',
      'The duration of the last successful check.',
      ({ status: { latencyMilliseconds: ms } }) => (ms === undefined ? '' : `${ms}ms`),
    ),
    shareColumn('1h', hourMs),
    shareColumn('1d', dayMs),
    shareColumn('30d', 30 * dayMs),
    textColumn(
      'Budget',
      'The percentage of the error budget (the failed checks that spec.objective allows) that remains.',
      ({ spec, status }, nowMs) => {
        const left = budgetLeft(status.history ?? {}, spec, nowMs);
        return left === undefined ? '' : `${Math.floor(left * 100)}%`;
      },
    ),
    ageColumn,
    wideOnly(
      textColumn('Why', 'The reason why the last check failed.', ({ status }) => status.message ?? ''),
    ),
  ],
  strategy: { validate: probeCauses },
});

function probeCauses({ spec }: Probe): Cause[] {
  const { http, tcp, grpc, dns, timeoutSeconds, periodSeconds, notify } = spec;
  const checkTypeCount = [http, tcp, grpc, dns].filter((each) => each !== undefined).length;
  const problem = http && urlProblem(http.url);
  return [
    ...(checkTypeCount === 1
      ? []
      : [{ field: 'spec', message: 'must specify exactly one of http, tcp, grpc and dns' }]),
    ...(problem ? [{ field: 'spec.http.url', message: `${JSON.stringify(http.url)} ${problem}` }] : []),
    ...(dns?.server === undefined || parseDnsServer(dns.server)
      ? []
      : [
          {
            field: 'spec.dns.server',
            message: `${JSON.stringify(dns.server)} is not a valid IP address; expected an address with an optional port, such as 10.0.0.2 or 10.0.0.2:5353`,
          },
        ]),
    ...(timeoutSeconds > periodSeconds
      ? [
          {
            field: 'spec.timeoutSeconds',
            message: `must be less than or equal to periodSeconds (${periodSeconds})`,
          },
        ]
      : []),
    ...notifyCauses(notify, 'spec.notify'),
  ];
}
