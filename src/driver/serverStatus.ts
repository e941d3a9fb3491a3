/** Reads values from `serverStatus`. */
import { BSON, type Document, type MongoClient } from 'mongodb';
import { type Bytes, MIB } from '../base/units.ts';
import type { ServerMetric } from '../protocol/serverMetrics.ts';

/** Large sections that are not needed. Leaving out `metrics` would also leave out `mem`. */
const EXCLUDED = { tcmalloc: 0, locks: 0, shardingStatistics: 0, transactions: 0 };

/** The unit in which Linux counts a process's disk I/O. */
const BLOCK: Bytes = 512;

/** The value at a dotted path; undefined if the server does not report it. */
export type ServerStatus = (path: string) => unknown;

/** The reply has some 3,000 values, so a section is decoded only when it is read. */
export async function readServerStatus(client: MongoClient): Promise<ServerStatus> {
  const reply = await client.db('admin').command({ serverStatus: 1, ...EXCLUDED }, { raw: true });
  const field = (section: Document | undefined, name: string): Document | undefined => {
    if (section?.[name] instanceof Uint8Array) section[name] = BSON.deserialize(section[name], { raw: true });
    return section?.[name];
  };
  return (path) => path.split('.').reduce(field, reply);
}

/** Leaves out what the server does not report; a router has no storage engine. */
export function serverMetrics(status: ServerStatus): Readonly<Partial<Record<ServerMetric, number>>> {
  const at = (path: string, ofEarlierReleases = path): number =>
    Number(status(path) ?? status(ofEarlierReleases));
  const tickets = (path: string): number =>
    at(`queues.execution.${path}`, `wiredTiger.concurrentTransactions.${path}`);
  const values: Record<ServerMetric, number> = {
    reads_total: at('opLatencies.reads.ops'),
    read_seconds_total: at('opLatencies.reads.latency') / 1e6,
    writes_total: at('opLatencies.writes.ops'),
    write_seconds_total: at('opLatencies.writes.latency') / 1e6,
    commands_total: at('opLatencies.commands.ops'),
    command_seconds_total: at('opLatencies.commands.latency') / 1e6,
    operations_insert_total: at('opcounters.insert'),
    operations_query_total: at('opcounters.query'),
    operations_update_total: at('opcounters.update'),
    operations_delete_total: at('opcounters.delete'),
    operations_getmore_total: at('opcounters.getmore'),
    operations_command_total: at('opcounters.command'),
    cache_bytes: at('wiredTiger.cache.bytes currently in the cache'),
    cache_dirty_bytes: at('wiredTiger.cache.tracked dirty bytes in the cache'),
    cache_limit_bytes: at('wiredTiger.cache.maximum bytes configured'),
    cache_read_bytes_total: at('wiredTiger.cache.bytes read into cache'),
    read_tickets: tickets('read.totalTickets'),
    read_tickets_used: tickets('read.out'),
    write_tickets: tickets('write.totalTickets'),
    write_tickets_used: tickets('write.out'),
    queued_readers: at('globalLock.currentQueue.readers'),
    queued_writers: at('globalLock.currentQueue.writers'),
    documents_scanned_total: at('metrics.queryExecutor.scannedObjects'),
    keys_scanned_total: at('metrics.queryExecutor.scanned'),
    documents_returned_total: at('metrics.document.returned'),
    documents_updated_total: at('metrics.document.updated'),
    documents_deleted_total: at('metrics.document.deleted'),
    replicated_operations_total: at('metrics.repl.apply.ops'),
    replication_buffer_bytes: at('metrics.repl.buffer.apply.sizeBytes', 'metrics.repl.buffer.sizeBytes'),
    flow_control_seconds_total: at('flowControl.timeAcquiringMicros') / 1e6,
    connections_active: at('connections.active'),
    connections_available: at('connections.available'),
    connections_created_total: at('connections.totalCreated'),
    cpu_seconds_total: (at('extra_info.user_time_us') + at('extra_info.system_time_us')) / 1e6,
    memory_bytes: at('mem.resident') * MIB,
    disk_read_bytes_total: at('extra_info.input_blocks') * BLOCK,
    disk_written_bytes_total: at('extra_info.output_blocks') * BLOCK,
  };
  return Object.fromEntries(Object.entries(values).filter(([, value]) => Number.isFinite(value)));
}
