// @module-tag compose
/** A container of today's code starts on the volume of a container of Belay 0.5.0. */
import * as fs from 'node:fs';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { Container, IMAGE, mount, mountCheckout, ownedDirectory } from '../../support/container.ts';
import { MONGODB_7, MONGODB_DIR } from '../../support/mongodb.ts';
import { createNetwork, isolated } from '../../support/namespaces.ts';
import { installRelease } from '../../support/release.ts';
import { LONG } from '../../support/stack.ts';

const [DATA, FILE, CA] = ['/run/data', '/run/belay.yaml', '/run/ca.pem'];
const DATABASE = `
apiVersion: belay.dev/v1
kind: MongoDB
metadata: {name: shop}
spec: {type: Standalone, version: "7.0", maintenance: {interruption: Allowed}}
`;
const user = (name: string): string => `---
apiVersion: belay.dev/v1
kind: MongoDBUser
metadata: {name: ${name}}
spec: {username: ${name}, mongodbResourceRef: {name: shop}, roles: [{name: readWrite, db: shop}]}
`;

async function start(documents: string): Promise<Container> {
  fs.writeFileSync(FILE, documents);
  const container = new Container(['--container', '--address', 'db1', '--data', DATA, '--apply', FILE]);
  onTestFinished(async () => void (await container.stop('SIGKILL')));
  await container.untilLogged('from containers');
  return container;
}

/** Returns the number of documents. */
async function insert(uri: string): Promise<number> {
  const client = new MongoClient(uri);
  const items = client.db('shop').collection('items');
  return items
    .insertOne({})
    .then(() => items.countDocuments())
    .finally(() => client.close());
}

function suite(): void {
  test('the volume keeps the data, credentials, build and applied objects', { timeout: LONG }, async () => {
    createNetwork();
    const volume = ownedDirectory(fs.mkdtempSync('/var/tmp/belay-container-'));
    onTestFinished(() => fs.rmSync(volume, { recursive: true, force: true }));
    mount(volume, DATA);
    const release = path.join(await installRelease('0.5.0'), '../..');
    // A release is installed in a private directory, and the container has another user.
    fs.chmodSync(release, 0o755);
    mount(release, IMAGE.belay);
    mount(path.join(MONGODB_DIR, MONGODB_7), path.join(IMAGE.mongodb, MONGODB_7));
    const released = await start(DATABASE + user('app') + user('reports'));
    const login = JSON.parse((await released.belay('connect', 'shop', '--user', 'app', '-o', 'json')).out);
    fs.writeFileSync(CA, login.caPem);
    const uri = login.connectionString.replace(/tlsCAFile=[^&]+/, `tlsCAFile=${CA}`);
    expect(await insert(uri)).toBe(1);
    await released.untilLogged(`copied MongoDB ${MONGODB_7} to the volume`);
    expect(await released.stop()).toBe(0);

    mountCheckout();
    // The new image has no build of MongoDB.
    mount(fs.mkdtempSync('/run/empty-'), IMAGE.mongodb);
    const current = await start(DATABASE + user('app'));
    expect(await insert(uri)).toBe(2);
    expect(await current.belay('health')).toMatchObject({ code: 0 });
    expect(current.log).toMatch(/reports is no longer in/);
  });
}

isolated('a container is upgraded', import.meta.filename, suite, async () => {
  // The namespace has no network to install it from, and the container's user must be able to read it.
  fs.chmodSync(path.join(await installRelease('0.5.0'), '../..'), 0o755);
  return {};
});
