/** A DNS server on loopback that answers SRV and TXT queries from a table. */
import { createSocket } from 'node:dgram';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';

export interface DnsRecords {
  readonly srv?: readonly (readonly [host: string, port: number])[];
  readonly txt?: string;
}

const [TXT, SRV] = [16, 33];
const HEADER_BYTES = 12;

const words = (...values: readonly number[]): Buffer => Buffer.from(values.flatMap((n) => [n >> 8, n & 255]));
const counted = (text: string): Buffer => Buffer.concat([Buffer.of(text.length), Buffer.from(text)]);

function answer(query: Buffer, zone: Readonly<Record<string, DnsRecords>>): Buffer {
  const labels: string[] = [];
  let at = HEADER_BYTES;
  for (let length = query.readUInt8(at); length > 0; length = query.readUInt8(at)) {
    labels.push(query.toString('latin1', at + 1, at + 1 + length).toLowerCase());
    at += length + 1;
  }
  const type = query.readUInt16BE(at + 1);
  const records = zone[labels.join('.').replace('_mongodb._tcp.', '')];
  const targets = (type === SRV ? (records?.srv ?? []) : []).map(([host, port]) =>
    Buffer.concat([words(0, 0, port), ...`${host}.`.split('.').map(counted)]),
  );
  const data = type === TXT && records?.txt !== undefined ? [counted(records.txt)] : targets;
  const flags = records === undefined ? 0x8183 : 0x8180;
  return Buffer.concat([
    words(query.readUInt16BE(0), flags, 1, data.length, 0, 0),
    query.subarray(HEADER_BYTES, at + 5),
    // Each record points at the question's name, and has a TTL of 0.
    ...data.flatMap((one) => [words(0xc00c, type, 1, 0, 0, one.length), one]),
  ]);
}

/** `zone` is keyed by the name in a `mongodb+srv` string. */
export async function startDnsServer(
  zone: Readonly<Record<string, DnsRecords>>,
): Promise<{ readonly resolver: Resolver; close(): void }> {
  const socket = createSocket('udp4', (query, { port, address }) =>
    socket.send(answer(query, zone), port, address),
  );
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${socket.address().port}`]);
  return { resolver, close: () => void socket.close() };
}
