/** A proxy before a source of one member. It refuses the commands that Atlas's manual lists for the tiers Free and Flex. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import tls from 'node:tls';
import { BSON, type Document } from 'mongodb';
import { READER, type Source } from './source.ts';

const OP_MSG = 2013;
/** The header, the flags and the kind of the first section. */
const BODY_AT = 21;
const UNSUPPORTED = [
  'top',
  'replSetGetConfig',
  'replSetResizeOplog',
  'grantRolesToUser',
  'getParameter',
  'currentOp',
  'listShards',
];

function isRefused(command: Document): boolean {
  const [name = ''] = Object.keys(command);
  const isLocal = command['$db'] === 'local';
  if (name === 'find' && isLocal)
    return command['find'] !== 'oplog.rs' || typeof command['filter']?.ns === 'object';
  if (name === 'aggregate') return isLocal || command['pipeline'][0]?.$currentOp !== undefined;
  if (name === 'dbStats') return isLocal || command['$db'] === 'config';
  return (
    UNSUPPORTED.includes(name) || (command['$db'] === 'admin' && ['find', 'listCollections'].includes(name))
  );
}

function refusalOf(request: Buffer): Buffer {
  const body = BSON.serialize({
    ok: 0,
    code: 8000,
    codeName: 'AtlasError',
    errmsg: 'not allowed in this tier',
  });
  const header = Buffer.alloc(BODY_AT);
  header.writeInt32LE(BODY_AT + body.length, 0);
  request.copy(header, 8, 4, 8);
  header.writeInt32LE(OP_MSG, 12);
  return Buffer.concat([header, body]);
}

export async function startAtlasProxy(
  source: Source,
): Promise<{ readonly uri: string; readonly stop: () => void }> {
  const pem = readFileSync(path.join(source.dir, 'server.pem'));
  const server = tls.createServer({ key: pem, cert: pem }, (client) => {
    const upstream = tls.connect({ host: 'localhost', port: source.port, ca: source.caPem });
    upstream.on('error', () => client.destroy()).pipe(client);
    client.on('error', () => {}).on('close', () => upstream.destroy());
    let pending = Buffer.alloc(0);
    client.on('data', (chunk: Buffer) => {
      pending = Buffer.concat([pending, chunk]);
      while (pending.length >= 4 && pending.length >= pending.readInt32LE(0)) {
        const request = pending.subarray(0, pending.readInt32LE(0));
        pending = pending.subarray(request.length);
        const isCommand = request.readInt32LE(12) === OP_MSG;
        const command = isCommand
          ? BSON.deserialize(request.subarray(BODY_AT), { allowObjectSmallerThanBufferSize: true })
          : {};
        if (isRefused(command)) client.write(refusalOf(request));
        else upstream.write(request);
      }
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const uri = `mongodb://${READER.user}:${READER.pwd}@127.0.0.1:${port}/?tls=true&directConnection=true`;
  return { uri, stop: () => void server.close() };
}
