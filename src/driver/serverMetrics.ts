/** Picks the metrics from a serverStatus reply. */
import type { Document } from 'mongodb';
import { MIB } from '../base/units.ts';
import type { ServerMetric } from '../protocol/serverMetrics.ts';

/** Leaves out what the server does not report; a router has no storage engine. */
export function serverMetrics(status: Document): Readonly<Partial<Record<ServerMetric, number>>> {
  /** A later path is that of an earlier release. */
  const at = (...paths: readonly string[]): number =>
    Number(
      paths
        .map((path) => path.split('.').reduce<Document | undefined>((inner, key) => inner?.[key], status))
        .find((value) => value !== undefined),
    );
  const tickets = (path: string): number =>
    at(`queues.execution.${path}`, `wiredTiger.concurrentTransactions.${path}`);
  const values: Record<ServerMetric, number> = {
    reads_total: at('opLatencies.reads.ops'),
    read_seconds_total: at('opLatencies.reads.latency') / 1e6,
    writes_total: at('opLatencies.writes.ops'),
    write_seconds_total: at('opLatencies.writes.latency') / 1e6,
    commands_total: at('opLatencies.commands.ops'),
    command_seconds_total: at('opLatencies.commands.latency') / 1e6,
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
    replicated_operations_total: at('metrics.repl.apply.ops'),
    replication_buffer_bytes: at('metrics.repl.buffer.apply.sizeBytes', 'metrics.repl.buffer.sizeBytes'),
    flow_control_seconds_total: at('flowControl.timeAcquiringMicros') / 1e6,
    connections_active: at('connections.active'),
    connections_available: at('connections.available'),
    connections_created_total: at('connections.totalCreated'),
    cpu_seconds_total: (at('extra_info.user_time_us') + at('extra_info.system_time_us')) / 1e6,
    memory_bytes: at('mem.resident') * MIB,
  };
  return Object.fromEntries(Object.entries(values).filter(([, value]) => Number.isFinite(value)));
}
