/** Checks a resource for the webhook, by the rules of the server that its project is in. */
import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import { SECOND } from '../../base/units.ts';
import { requestJson } from '../http.ts';
import { type Database, describeDatabase } from '../plan/database.ts';
import { memoryProblems } from '../plan/memory.ts';
import { idOf, type KubeObject } from '../plan/objects.ts';
import { type Checked, check, type Server, serverOf } from '../plan/validate.ts';
import { updateProblems } from '../plan/validateUpdate.ts';
import { projectRefOf } from './connect.ts';
import type { Reader } from './reader.ts';

/** Well below the webhook's timeout. */
const PROBE_LIMIT = 3 * SECOND;

export async function checkAdmission(
  reader: Reader,
  resource: KubeObject,
  previous: KubeObject | undefined,
): Promise<Checked> {
  if (resource.kind !== 'MongoDB') return check(resource, previous);
  const hasData = (['StatefulSet', 'PersistentVolumeClaim'] as const).some(
    (kind) => reader.related(kind, idOf(resource)).length > 0,
  );
  const checkFor = (server: Server): Checked => {
    const checked = check(resource, previous, server);
    if (checked.problems.length > 0 || checked.object?.kind !== 'MongoDB') return checked;
    const database = describeDatabase(resource, checked.object.spec, reader.context.clusterDomain);
    const problems = [
      ...updateProblems(database, previous, { server, hasData }),
      ...(server === 'kubernetes' ? memoryRefusals(reader, database) : []),
    ];
    return { ...checked, problems };
  };
  const known = previous && serverOf(previous);
  if (known !== undefined) return checkFor(known);
  const [belay, other] = [checkFor('kubernetes'), checkFor('opsManager')];
  if (equalValues([belay.problems, belay.warnings], [other.problems, other.warnings])) return belay;
  const server = await probeServer(reader, resource).catch(() => undefined);
  if (server !== undefined) return server === 'kubernetes' ? belay : other;
  return forEitherServer(belay, other);
}

/**
 * Refuses only a resource that both servers refuse, because the project ConfigMap may be applied next, or its server may be
 * down. A protection that would have no effect with Ops Manager then gets only a warning.
 */
function forEitherServer(belay: Checked, opsManager: Checked): Checked {
  if (belay.problems.length > 0 && opsManager.problems.length > 0) return belay;
  const qualified = (messages: readonly Problem[], other: Checked, condition: string): readonly Problem[] =>
    messages.map((one) =>
      [...other.problems, ...other.warnings].some((each) => equalValues(each, one))
        ? one
        : { path: one.path, message: `${condition} the project is in Ops Manager: ${one.message}` },
    );
  const warnings = [
    ...qualified([...belay.problems, ...belay.warnings], opsManager, 'unless'),
    ...qualified(opsManager.problems, belay, 'if'),
  ];
  return { ...(belay.problems.length === 0 ? belay : opsManager), warnings };
}

export function memoryRefusals(reader: Reader, database: Database): readonly Problem[] {
  const id = idOf(database.resource);
  const [sets, pods] = [reader.related('StatefulSet', id), reader.related('Pod', id)];
  return memoryProblems(database, reader.context.pods, sets, pods);
}

/** Sends no credentials: both servers answer with a digest challenge, and Belay names itself in it. */
async function probeServer(reader: Reader, resource: KubeObject): Promise<Server | undefined> {
  const { namespace } = resource.metadata;
  const settings = (await reader.data('ConfigMap', namespace, projectRefOf(resource).configMap)) ?? {};
  const [baseUrl, caConfigMap, verify] = [
    'baseUrl',
    'sslMMSCAConfigMap',
    'sslRequireValidMMSServerCertificates',
  ].map((key) => settings[key]?.trim());
  if (!baseUrl) return undefined;
  const { status, headers } = await requestJson(
    new URL(`${baseUrl.replace(/\/+$/, '')}/api/public/v1.0/orgs`),
    {
      ca: caConfigMap ? await reader.value('ConfigMap', namespace, caConfigMap, 'mms-ca.crt') : undefined,
      rejectUnauthorized: verify !== 'false',
      signal: AbortSignal.timeout(PROBE_LIMIT),
    },
  );
  if (headers['x-belay-version'] !== undefined) return 'kubernetes';
  return status === 401 ? 'opsManager' : undefined;
}
