/** Measures what a compaction can return, for its plan. */
import type { PlanAnswer } from '../../../api/preview.ts';
import { type Bytes, formatBytes, MIB } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { type CollectionSpace, PLANNED_COLLECTIONS } from '../../../protocol/diskUsage.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { askReplicaSets } from '../queries/members.ts';

const sum = (spaces: readonly CollectionSpace[], field: 'bytes' | 'reusableBytes'): Bytes =>
  spaces.reduce((total, space) => total + space[field], 0);

export async function planCompaction(
  { agents }: ApiDeps,
  { spec, status }: StoredObject<'MongoDB'>,
  namespaces: readonly string[] = [],
): Promise<Pick<PlanAnswer, 'compaction'>> {
  const monitor = new AgentMonitor(agents);
  const { answers, missing } = await askReplicaSets(status?.members ?? [], ({ host, serviceId }) =>
    monitor.ask<'collectionSpace'>(host, { kind: 'collectionSpace', serviceId, namespaces }),
  );
  const measured = answers.flatMap(({ value }) => value);
  const collections = [
    ...Map.groupBy(
      measured.filter(({ reusableBytes }) => reusableBytes >= MIB),
      ({ namespace }) => namespace,
    ),
  ]
    .map(([namespace, parts]) => ({
      namespace,
      bytes: sum(parts, 'bytes'),
      reusableBytes: sum(parts, 'reusableBytes'),
    }))
    .sort((a, b) => b.reusableBytes - a.reusableBytes);
  const [bytes, reusable] = [sum(collections, 'bytes'), sum(collections, 'reusableBytes')];
  const who = spec.type === 'ShardedCluster' ? 'One member of each shard can together' : 'Each member can';
  const sentences = [
    answers.length > 0 && namespaces.length > 0 && measured.length === 0 && 'No collection matches.',
    answers.length > 0 &&
      (reusable > 0 ? `${who} return about ${formatBytes(reusable)}.` : 'No unused space was found.'),
    answers.some(({ value }) => value.length === PLANNED_COLLECTIONS) &&
      `Only the ${PLANNED_COLLECTIONS} largest collections were measured.`,
    ...missing.map(({ member, reason }) => `${member} was not measured: ${reason}.`),
    reusable > 0 &&
      status?.backup?.lastSnapshot !== undefined &&
      `Compaction rewrites these files, so the next snapshot uploads up to ${formatBytes(bytes - reusable)} of them again.`,
  ];
  return { compaction: { collections, message: sentences.filter(Boolean).join(' ') } };
}
