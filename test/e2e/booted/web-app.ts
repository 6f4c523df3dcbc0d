/** The Deployment, Service and Ingress that the guests serve. */

/** Requests the application's page from outside the guest. */
export const curl =
  "ip netns exec outside curl -fsS --max-time 10 -H 'Host: web.example' http://198.51.100.10/";

export const container = {
  name: 'web',
  image: 'busybox',
  imagePullPolicy: 'Never',
  resources: { requests: { cpu: '10m' }, limits: { cpu: '500m', memory: '64Mi' } },
  command: ['sh', '-c', 'echo hello > /tmp/index.html && exec httpd -f -p 8080 -h /tmp'],
};

/** With a volume, the page is the time of the first start, which shows whether the volume has kept its data. */
const withVolume = {
  containers: [
    {
      ...container,
      command: [
        'sh',
        '-c',
        '[ -s /data/index.html ] || { date +%s > /data/index.html; sync; }; exec httpd -f -p 8080 -h /data',
      ],
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
    },
  ],
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'web' } }],
};

const claim = {
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
};

export function webApp({ replicas, hasVolume = false }: { replicas: number; hasVolume?: boolean }): object {
  const labels = { app: 'web' };
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const spec = {
    terminationGracePeriodSeconds: 1,
    ...(hasVolume ? withVolume : { containers: [container] }),
  };
  const items = [
    ...(hasVolume ? [claim] : []),
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      spec: { replicas, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    },
    {
      apiVersion: 'v1',
      kind: 'Service',
      spec: { selector: labels, ports: [{ port: 80, targetPort: 8080 }] },
    },
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      spec: {
        rules: [{ host: 'web.example', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }],
      },
    },
  ];
  return {
    apiVersion: 'v1',
    kind: 'List',
    items: items.map((item) => ({ ...item, metadata: { name: 'web' } })),
  };
}
