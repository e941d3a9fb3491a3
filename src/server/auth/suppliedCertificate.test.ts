import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, onTestFinished, test, vi } from 'vitest';
import { scratch } from '../../../test/support/agent/scratch.ts';
import { makeTestCa } from '../../../test/support/channel/pki.ts';
import { tlsOf } from '../../cli/features/daemons/serverOptions.ts';
import { systemClock } from '../core/clock.ts';
import { startServer } from '../start.ts';

const SLOW = { timeout: 60_000 };

test(
  'REST and gRPC serve a supplied certificate, and reload it once both files are renewed',
  SLOW,
  async () => {
    const { path, remove } = scratch();
    onTestFinished(remove);
    const ca = await makeTestCa();
    const [first, second] = [await ca.issue('first'), await ca.issue('second')];
    const [tlsCertFile, tlsKeyFile] = [join(path, 'tls.crt'), join(path, 'tls.key')];
    const log = { debug() {}, info() {}, warn: vi.fn(), error() {} };
    const free = { host: '127.0.0.1', port: 0 };
    const start = () =>
      startServer({
        dataDir: path,
        listen: free,
        agentListen: free,
        maintenance: { ...free, compat: false },
        version: '1',
        log,
        ...tlsOf({ tlsCertFile, tlsKeyFile }),
      });
    expect(() => tlsOf({ tlsCertFile })).toThrow('must be used together');
    await expect(start()).rejects.toThrow(`cannot read ${tlsCertFile}`);
    writeFileSync(tlsCertFile, first.certificatePem);
    writeFileSync(tlsKeyFile, 'text');
    await expect(start()).rejects.toThrow('is not an unencrypted PEM private key');
    writeFileSync(tlsKeyFile, first.keyPem);

    // Timers run 50 times as fast.
    const { at } = systemClock;
    const timers = vi
      .spyOn(systemClock, 'at')
      .mockImplementation((time, call) => at(Date.now() + (time - Date.now()) / 50, call));
    onTestFinished(() => timers.mockRestore());
    const server = await start();
    onTestFinished(server.close);
    const served = () =>
      Promise.all(
        [new URL(server.url).port, server.maintenancePort].map(async (port) => {
          const socket = connect({
            host: '127.0.0.1',
            port: Number(port),
            ca: ca.caPem,
            ALPNProtocols: ['h2', 'http/1.1'],
          });
          await once(socket, 'secureConnect');
          const name = socket.getPeerCertificate().subject.CN;
          socket.destroy();
          return name;
        }),
      );
    writeFileSync(tlsCertFile, second.certificatePem);
    await expect.poll(() => JSON.stringify(log.warn.mock.calls), SLOW).toContain('does not match');
    expect(await served()).toEqual(['first', 'first']);
    writeFileSync(tlsKeyFile, second.keyPem);
    await expect.poll(served, SLOW).toEqual(['second', 'second']);
  },
);
