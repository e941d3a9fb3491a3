/** Tries a member as a new client does. One connection without a login or metadata keeps the server's log short. */
import { connect } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { BSON } from 'mongodb';
import { type Millis, SECOND } from '../../../base/units.ts';
import { type Endpoint, secureContextOf } from '../database/mongo.ts';

const TIMEOUT: Millis = 5 * SECOND;
const OP_MSG = 2013;

/** `dropped`: the server closed the connection without a word. `unknown`: it does not listen, or the agent failed. */
export type Reception = 'served' | 'dropped' | 'timedOut' | 'unknown';

function helloMessage(): Buffer {
  const body = BSON.serialize({ hello: 1, $db: 'admin' });
  // The header, the flags and the kind of the only section.
  const head = Buffer.alloc(21);
  head.writeInt32LE(head.length + body.length, 0);
  head.writeInt32LE(OP_MSG, 12);
  return Buffer.concat([head, body]);
}

/** Any answer counts, even a TLS alert: it shows that the server gave the connection a thread. */
export function tryAsNewClient({ port, caPem, clientPem }: Endpoint): Promise<Reception> {
  return new Promise((resolve) => {
    const address = { host: '127.0.0.1', port, timeout: TIMEOUT };
    const socket =
      caPem === null
        ? connect(address)
        : connectTls({
            ...address,
            secureContext: secureContextOf(caPem, clientPem),
            rejectUnauthorized: false,
          });
    const end = (reception: Reception): void => {
      resolve(reception);
      socket.destroy();
    };
    let isSecure = false;
    const closed = (): void => end(isSecure ? 'served' : 'dropped');
    socket.unref().write(helloMessage());
    socket.once('secureConnect', () => {
      isSecure = true;
    });
    socket.once('data', () => end('served'));
    socket.once('end', closed);
    socket.once('close', () => resolve('unknown'));
    socket.once('timeout', () => end('timedOut'));
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => {
      if (code === 'ECONNRESET' || code === 'EPIPE') closed();
      else end(code.startsWith('ERR_SSL') ? 'served' : 'unknown');
    });
  });
}
