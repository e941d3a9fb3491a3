/**
 * Belay 0.1.0 accepted authentication modes and an oplog size without applying them to existing members. Later releases
 * applied them only to a database with a revision annotation, which it got with the next change of its spec.
 */
import { nestConfig } from '../../model/index.ts';
import { defaultModes, mechanismsOf, UNSET_MECHANISMS_ANNOTATION } from '../../model/mongodb/mechanisms.ts';
import { isMap, type Loose, listAt, mapAt, textAt, valueAt } from '../../model/schema/paths.ts';
import type { Rewrite } from './stored.ts';

const REVISION_ANNOTATION = 'belay.dev/spec-revision';

/** Records the spec's oplog size as applied, because a resize could truncate an oplog that was enlarged by hand. */
function keepOplog(spec: Loose, member: Loose): Loose {
  if (member['role'] === 'router') return member;
  const component = mapAt(spec, member['role'] === 'configServer' ? 'configSrv' : 'shard');
  const [size] = [component, spec].flatMap(
    (part) =>
      valueAt(nestConfig(mapAt(part, 'additionalMongodConfig')), ['replication', 'oplogSizeMB']) ?? [],
  );
  return size === undefined ? member : { ...member, oplogSizeMB: Number(size) };
}

/** Writes the modes that the members accept into the spec, and removes the annotation. */
export const applySpecRevision: Rewrite = (stored) => {
  const { kind, spec, state } = stored;
  if (kind !== 'MongoDB') return stored;
  const { [REVISION_ANNOTATION]: revision, ...annotations } = stored.metadata.annotations;
  const members = listAt(state, 'members').filter(isMap);
  if (revision !== undefined || members.length === 0)
    return { ...stored, metadata: { ...stored.metadata, annotations } };
  const security = mapAt(spec, 'security');
  const authentication = mapAt(security, 'authentication');
  const sent = mechanismsOf(listAt(authentication, 'modes').map(String)).join(',');
  const modes = defaultModes(textAt(security, 'tls', 'mode'));
  return {
    ...stored,
    metadata: { ...stored.metadata, annotations: { ...annotations, [UNSET_MECHANISMS_ANNOTATION]: sent } },
    spec: { ...spec, security: { ...security, authentication: { ...authentication, modes } } },
    state: { ...state, members: members.map((member) => keepOplog(spec, member)) },
  };
};
