/** The headless Services of a database, and one external Service per pod that clients connect to. */
import { type Database, type Group, hostnameOf, servesClients } from './database.ts';
import { merge } from './merge.ts';
import { type Manifest, ownedBy, ownerLabels, range } from './objects.ts';
import { SERVICE_LABEL } from './statefulSet.ts';

export function servicesOf(database: Database): readonly Manifest[] {
  const headless = [...new Set(database.groups.map(({ service }) => service))].map((name) => ({
    ...ownedBy(database.resource, 'Service', name),
    spec: {
      ...commonSpec(database),
      clusterIP: 'None',
      selector: { ...ownerLabels(database.name), [SERVICE_LABEL]: name },
    },
  }));
  const exposed = database.spec.externalAccess === undefined ? [] : database.groups.filter(servesClients);
  return [
    ...headless,
    ...exposed.flatMap((group) =>
      range(group.size).map((ordinal) => externalService(database, group, ordinal)),
    ),
  ];
}

// Members must resolve each other before they are ready. SRV connection strings need this port name.
const commonSpec = ({ port }: Database) => ({
  publishNotReadyAddresses: true,
  ports: [{ name: 'mongodb', port, targetPort: port, protocol: 'TCP' }],
});

function externalService(database: Database, group: Group, ordinal: number): Manifest {
  const podName = `${group.name}-${ordinal}`;
  const name = `${podName}-svc-external`;
  const process = group.role === 'mongos' ? 'mongosProcess' : 'mongodProcess';
  const placeholders = new Map([
    ['resourceName', database.name],
    ['namespace', database.resource.metadata.namespace],
    ['podIndex', String(ordinal)],
    ['podName', podName],
    ['statefulSetName', group.name],
    ['externalServiceName', name],
    [`${process}Domain`, group.domain],
    [`${process}FQDN`, hostnameOf(group, ordinal)],
  ]);
  const { spec, annotations = {} } = database.spec.externalAccess?.externalService ?? {};
  const expanded = Object.entries(annotations).map(([key, value]) => [
    key,
    value.replace(/\{(\w+)\}/g, (text, placeholder: string) => placeholders.get(placeholder) ?? text),
  ]);
  return merge(
    ownedBy(database.resource, 'Service', name),
    {
      spec: {
        ...commonSpec(database),
        type: 'LoadBalancer',
        selector: { 'statefulset.kubernetes.io/pod-name': podName },
      },
    },
    { metadata: { annotations: Object.fromEntries(expanded) }, spec },
  );
}
