/** Builds the objects of the table of mistakes. No container may pull its image. */

export const object = (type: string, name: string, fields: object): object => {
  const [apiVersion, kind] = type.split(' ');
  return { apiVersion, kind, metadata: { name }, ...fields };
};

export const shell = (script: string): { command: string[] } => ({ command: ['sh', '-c', script] });
export const serving = (address: number | string): object =>
  shell(`echo ok > /tmp/index.html; exec httpd -f -p ${address} -h /tmp`);

export function container(fields: object): object {
  const resources = { requests: { cpu: '10m', memory: '8Mi' } };
  return {
    name: 'main',
    image: 'busybox',
    imagePullPolicy: 'Never',
    command: ['sleep', '3600'],
    resources,
    ...fields,
  };
}

export function template(app: string, main: object, task: object = {}): object {
  return {
    metadata: { labels: { app } },
    spec: { terminationGracePeriodSeconds: 0, containers: [container(main)], ...task },
  };
}

export function job(
  name: string,
  main: object = {},
  { task, ...spec }: { task?: object; [field: string]: unknown } = {},
): object {
  return object('gantry.dev/v1 Job', name, {
    spec: { type: 'Service', template: template(name, main, task), ...spec },
  });
}

export function deployment(name: string, main: object): object {
  return object('apps/v1 Deployment', name, {
    spec: { selector: { matchLabels: { app: name } }, template: template(name, main) },
  });
}

export function service(name: string, selector: object, targetPort: number | string): object {
  return object('v1 Service', name, { spec: { selector, ports: [{ port: 80, targetPort }] } });
}

export function ingress(name: string, target: string, spec: object = {}): object {
  const [serviceName, port = '80'] = target.split(':');
  const backend = { service: { name: serviceName, port: { number: Number(port) } } };
  const rules = [{ host: `${name}.example`, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }];
  return object('networking.k8s.io/v1 Ingress', name, { spec: { rules, ...spec } });
}

export function route(name: string, gateway: string, target: string): object {
  const rules = [{ backendRefs: [{ name: target, port: 80 }] }];
  return object('gateway.networking.k8s.io/v1 HTTPRoute', name, {
    spec: { parentRefs: [{ name: gateway }], hostnames: [`${name}.example`], rules },
  });
}

export function claim(name: string, spec: object = {}): object {
  return object('v1 PersistentVolumeClaim', name, {
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '32Mi' } }, ...spec },
  });
}

export function jobWithClaim(name: string, claimName: string, main: object = {}): object {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName } }];
  return job(name, { ...main, volumeMounts: [{ name: 'data', mountPath: '/data' }] }, { task: { volumes } });
}
