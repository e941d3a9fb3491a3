/** An external replica set and Belay's agents on the hosts of `namespaces.ts`, and a database that adopts the set. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Document } from 'mongodb';
import { expect } from 'vitest';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { Database, type Fields } from '../database.ts';
import { killChild } from '../hosts.ts';
import { CONTROL, HOSTS, onHost } from '../namespaces.ts';
import { Stack } from '../stack.ts';
import { secretOf } from '../suppliedCertificates.ts';
import type { ExternalSet, MemberOptions } from './replicaSet.ts';

const SERVER = { args: ['--agent-listen', '0.0.0.0:7718', '--public-url', `https://${CONTROL}:7718`] };

/** One member on each host, with these entries in the configuration. */
export const onEachHost = (...entries: readonly Document[]): readonly MemberOptions[] =>
  HOSTS.map((namespace, i) => ({ namespace, config: entries[i] ?? {} }));

export async function startSite(env: Readonly<Record<string, string>> = {}): Promise<Stack> {
  const stack = await Stack.start({ agents: [], server: SERVER, env });
  await Promise.all(HOSTS.map((host) => stack.startAgent(host, { address: host, prefix: onHost(host) })));
  return stack;
}

/** Restarts an agent with its own /etc/hosts, which its members inherit. */
export async function restartAgent(
  stack: Stack,
  host: string,
  address: string,
  editHosts: (text: string) => string = (text) => text,
): Promise<void> {
  const file = path.join(stack.dir, `hosts-${host}`);
  writeFileSync(file, editHosts(readFileSync('/etc/hosts', 'utf8')));
  await killChild(stack.agents.get(host));
  const isConnected = async (): Promise<boolean> =>
    ((await stack.object('hosts', host))?.status as { connected?: boolean } | undefined)?.connected === true;
  await stack.until(async () => !(await isConnected()), `${host} disconnected`);
  const mount = ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"', file];
  await stack.startAgent(host, { address, prefix: [...onHost(host), ...mount] });
}

export class Adoption extends Database {
  readonly set: ExternalSet;

  constructor(stack: Stack, set: ExternalSet, spec: Fields, name = 'orders') {
    super(stack, name, {
      type: 'ReplicaSet',
      members: 3,
      replicaSetName: set.setName,
      storage: { size: '1Gi' },
      security: { tls: { mode: 'disabled' } },
      adoption: { seeds: [set.member(0).host], keyFileSecretRef: { name: `${name}-old-key` } },
      ...spec,
    });
    this.set = set;
  }

  async storeKey(keyfile = this.set.key): Promise<void> {
    await this.stack.apply(secretOf(`${this.name}-old-key`, { keyfile }));
  }

  async progress(): Promise<MongoDBStatus['adoption']> {
    return ((await this.status()) as MongoDBStatus).adoption;
  }

  /** Waits until the votes have moved and the database is Ready. */
  async takenOver(): Promise<void> {
    await this.ready();
    expect(await this.progress()).toMatchObject({ stage: 'AwaitingFinish' });
  }

  /** The election term, which counts the elections. */
  async term(): Promise<number> {
    return (await this.set.command({ replSetGetStatus: 1 }))['term'];
  }

  /** The entries of the configuration, by id. */
  async entries(): Promise<readonly Document[]> {
    const { members } = await this.set.config();
    return members.sort((a: Document, b: Document) => a['_id'] - b['_id']);
  }

  async managedEntries(): Promise<readonly Document[]> {
    return (await this.entries()).filter((entry) => !this.set.members.some((m) => m.host === entry['host']));
  }

  /** The users and roles with their credentials. */
  async accounts(): Promise<readonly Document[]> {
    const client = await this.set.connect();
    const read = (name: string): Promise<Document[]> =>
      client.db('admin').collection(name).find().sort({ _id: 1 }).toArray();
    return Promise.all([read('system.users'), read('system.roles')])
      .then((lists) => lists.flat())
      .finally(() => client.close());
  }

  /** Runs `work` under a majority writer with the original connection string, and expects no lost write. */
  async underOldWriter(work: () => Promise<unknown>): Promise<void> {
    const writer = await this.set.writer();
    try {
      await work();
      await writer.proceeds();
      expect(await writer.stop()).toMatchObject({ lost: 0 });
    } finally {
      await writer.close();
    }
  }
}
