/**
 * Advice on generated data and queries, judged by a real server's `explain`. `BELAY_SEED`, `BELAY_TEST_ROUNDS` and
 * `BELAY_TEST_VERSION` choose other cases.
 */
import { setTimeout } from 'node:timers/promises';
import { BSON, type Db, type Document } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { shapeOf } from '../../../src/agent/features/monitor/queryShape.ts';
import { makeRng } from '../../../src/base/rng.ts';
import { HOUR } from '../../../src/base/units.ts';
import { readActivity } from '../../../src/driver/statistics.ts';
import type { CurrentOp, SlowQuery, SuggestedIndex } from '../../../src/protocol/queries.ts';
import { SERVER_METRICS } from '../../../src/protocol/serverMetrics.ts';
import { DiagnosedServer } from '../../support/diagnosedServer.ts';
import { APP } from '../../support/external/replicaSet.ts';
import { commandOf, documentsOf, pathOf, schemaOf } from '../../support/queryGenerator.ts';
import { kill } from '../../support/stack.ts';

const SEED = Number(process.env['BELAY_SEED'] ?? 1);
const ROUNDS = Number(process.env['BELAY_TEST_ROUNDS'] ?? 3);
const SHAPES = 50;

let server: DiagnosedServer;
let shop: Db;

beforeAll(async () => {
  server = await DiagnosedServer.start();
  shop = server.client.db('shop');
});
afterAll(() => server?.stop());

/** Reads a whole cursor. A write is undone. */
async function run(command: Document): Promise<void> {
  await server.client.withSession(async (session) => {
    if (/^(update|delete|findAndModify)$/.test(Object.keys(command)[0] ?? '')) session.startTransaction();
    let { cursor } = await shop.command(command, { session, promoteLongs: false });
    while (cursor && !cursor.id.isZero())
      ({ cursor } = await shop.command(
        { getMore: cursor.id, collection: Object.values(command)[0] },
        { session, promoteLongs: false },
      ));
  });
}

async function logged(commands: readonly Document[]): Promise<void> {
  await shop.command({ profile: -1, slowms: 0 });
  for (const command of commands) await run(command);
  await shop.command({ profile: 0, slowms: 100_000 });
}

async function examined(commands: readonly Document[]): Promise<number> {
  let total = 0;
  for (const explain of commands) {
    const { executionStats, stages } = await shop.command({ explain, verbosity: 'executionStats' });
    total += (executionStats ?? stages[0].$cursor.executionStats).totalDocsExamined;
  }
  return total;
}

async function report(collection: string, all = false): Promise<readonly SlowQuery[]> {
  const selection = { period: HOUR, limit: 200, collection: `shop.${collection}`, all };
  for (;;) {
    const { queries, missing } = await server.reports.slowQueries(server.topology, selection);
    if (missing.length === 0 && !queries.some(({ note }) => note?.includes('still being sampled')))
      return queries;
  }
}

async function examinedWith(
  collection: string,
  indexes: readonly SuggestedIndex[],
  commands: readonly Document[],
) {
  const specs = indexes.map(({ name, key, collation }) => ({
    name,
    key: JSON.parse(key),
    ...(collation && { collation }),
  }));
  await shop.command({ createIndexes: collection, indexes: specs });
  return examined(commands).finally(() =>
    shop.command({ dropIndexes: collection, index: indexes.map(({ name }) => name) }),
  );
}

function shapeText(command: Document): string {
  const statement = (command['updates'] ?? command['deletes'])?.[0];
  const type = 'deletes' in command ? 'remove' : 'update';
  const { operation, shape } = shapeOf('', type, BSON.EJSON.serialize(statement ?? command));
  return `${operation} ${shape}`;
}

test('every index suggested for generated queries at least halves the documents examined', async () => {
  const outcomes: string[] = [];
  for (let seed = SEED; seed < SEED + ROUNDS; seed++) {
    const rng = makeRng(seed);
    // The server samples a large collection in another way.
    const schema = schemaOf(rng, `generated${seed}`, seed % 3 === 0 ? 22_000 : 4_000);
    const collection = await shop.createCollection(
      schema.name,
      rng.chance(0.15) ? { collation: { locale: 'fr' } } : {},
    );
    await collection.insertMany(documentsOf(rng, schema));
    for (let n = rng.below(3); n > 0; n--)
      await collection.createIndex({ [pathOf(rng.pick(schema.fields))]: 1 });
    const shapes = new Map<string, Document[]>();
    while (shapes.size < SHAPES) {
      const template = commandOf(rng, schema);
      const commands = Array.from({ length: 1 + rng.below(3) }, () => template(rng));
      shapes.set(shapeText(commands[0] ?? {}), commands);
    }
    await logged([...shapes.values()].flat());
    const queries = await report(schema.name);
    expect(JSON.stringify(queries)).not.toContain('CANARY');
    for (const { operation, shape, indexes, estimate, note } of queries) {
      outcomes.push(indexes ? 'suggested' : (note?.replace(/index \S+_-?1\S*/, 'index') ?? 'fast'));
      expect.soft(note ?? '').not.toContain('could not');
      if (indexes === undefined) continue;
      const commands = shapes.get(`${operation} ${shape}`) ?? [];
      const before = await examined(commands);
      const after = await examinedWith(schema.name, indexes, commands).catch(String);
      const fields = schema.fields.filter(({ name }) => new RegExp(`\\b${name}\\b`).test(shape));
      const details = { seed, operation, shape, indexes, estimate, before, after, fields, commands };
      expect.soft(before > 0 && 2 * Number(after) <= before, BSON.EJSON.stringify(details)).toBe(true);
    }
    await collection.drop();
  }
  const counts = [...Map.groupBy(outcomes, (outcome) => outcome)].map(
    ([outcome, all]) => `${all.length} ${outcome}`,
  );
  console.info(counts.join('\n'));
  expect(outcomes.filter((outcome) => outcome === 'suggested').length).toBeGreaterThan((ROUNDS * SHAPES) / 5);
});

test('misleading queries get the index that helps, or the reason for none', async () => {
  const people = Array.from({ length: 3_000 }, (_, n) => ({
    deleted: false,
    email: `e${n}`,
    phone: n,
    name: `name ${n}`,
    country: n % 100,
    status: n % 3,
    owner: new BSON.DBRef('owners', new BSON.ObjectId(String(n).padStart(24, '0'))),
    tags: [n % 500],
    roles: [n % 2],
  }));
  await shop.collection('people').insertMany(people);
  await shop.collection('countries').insertMany([{ code: 1 }]);
  const find = (filter: Document, rest: Document = {}): Document => ({ find: 'people', filter, ...rest });
  const aggregate = (...pipeline: Document[]): Document => ({ aggregate: 'people', pipeline, cursor: {} });
  const $in = people.slice(0, 900).map(({ owner }) => owner.oid);
  const join = { $lookup: { from: 'countries', localField: 'country', foreignField: 'code', as: 'c' } };
  const byContact = find({ deleted: false, $or: [{ email: 'e1' }, { phone: 2 }] });
  const cases: readonly [Document, string, string][] = [
    [byContact, '{$or: [{email: ?}, {phone: ?}], deleted: ?}', 'email_1_deleted_1 phone_1_deleted_1'],
    [find({ deletedAt: null, email: { $nin: $in }, ref: 5 }), '(truncated)', 'the log cuts off'],
    [aggregate({ $match: { country: 1 } }, join), '$lookup {from: countries, foreignField: code}', 'joined'],
    [find({ deletedAt: null }), '{deletedAt: ?}', 'returns a third or more'],
    [{ count: 'people', query: { deleted: false } }, '{deleted: ?}', 'might not halve'],
    [find({ name: /me 17/i }), '{name: {$regex: ?}}', 'cannot derive'],
    [{ distinct: 'people', key: 'status' }, 'status {}', 'status_1'],
    [{ distinct: 'people', key: 'country' }, 'country {}', 'country_1'],
    [find({ 'owner.$id': $in[3] }), '{"owner.$id": ?}', 'owner.$id_1'],
    [aggregate({ $project: { name: 1 } }, { $match: { name: 'name 1' } }), '[$project, $match', 'name_1'],
    [find({ labels: 1, tags: 7, roles: 1 }), '{labels: ?, roles: ?, tags: ?}', 'labels_1_roles_1'],
    [find({ k: { $in } }, { sort: { a: 1 } }), '{k: {$in: ?}} (truncated)', 'the log cuts off'],
  ];
  const index = { createIndexes: 'people', indexes: [{ key: { other: 1 }, name: 'other' }] };
  await logged([...cases.map(([command]) => command), find({ k: { $in } }, { sort: { b: 1 } }), index]);
  const queries = await report('people');
  for (const [, shape, advice] of cases) {
    const query = queries.filter((each) => each.shape.includes(shape));
    const texts = query.map(({ indexes, note }) => indexes?.map(({ name }) => name).join(' ') ?? note);
    expect.soft(texts, shape).toContainEqual(expect.stringContaining(advice));
  }
  expect.soft(queries).toHaveLength(cases.length + 1);
  expect.soft(queries[0]).toMatchObject({ apps: ['shop'], trend: { length: 2 } });
  expect.soft((await report('people', true)).map(({ operation }) => operation)).toContain('createIndexes');

  const contact = async (): Promise<SlowQuery | undefined> =>
    (await report('people')).find(({ shape }) => shape.includes('$or'));
  await shop.collection('people').createIndex({ email: 1, deleted: 1 });
  expect((await contact())?.indexes).toMatchObject([{ name: 'phone_1_deleted_1' }]);
  await shop.collection('people').createIndex({ phone: 1, deleted: 1 });
  expect((await contact())?.note).toContain('has not been slow since');
  expect(await examined([byContact])).toBeLessThan(5);
});

test.for([{}, { clusteredIndex: { key: { _id: 1 }, unique: true } }])(
  'advice follows the current plan, in a collection with %j',
  async (options) => {
    const name = `sessions${Object.keys(options)}`;
    const sessions = await shop.createCollection(name, options);
    await sessions.insertMany(Array.from({ length: 900 }, (_, token) => ({ token })));
    const afterQuery = async (): Promise<SlowQuery | undefined> => {
      await logged([{ find: name, filter: { token: 5 } }]);
      return (await report(name))[0];
    };
    expect((await afterQuery())?.indexes).toMatchObject([{ name: 'token_1' }]);
    await sessions.createIndex({ token: 1 });
    server.restartAgent();
    const indexed = await afterQuery();
    expect(indexed).toMatchObject({
      count: 2,
      examinedPerResult: 1,
      suggestions: [],
      plans: [
        { plan: 'IXSCAN { token: 1 }', examinedPerResult: 1 },
        { plan: 'COLLSCAN', examinedPerResult: 900 },
      ],
    });
    expect(indexed?.note).toBeUndefined();
    await sessions.dropIndex('token_1');
    expect(await afterQuery()).toMatchObject({ examinedPerResult: 900, indexes: [{ name: 'token_1' }] });
  },
);

test('advice for a regular expression agrees with the keys that the server reads', async () => {
  const regex = (pattern: string, options = ''): BSON.BSONRegExp => new BSON.BSONRegExp(pattern, options);
  const patterns = String.raw`^\Qt.12\E \A\Qt.12\E ^t\Q.1\E2 ^\Qt.123\E? ^\Qt\E* \Qt.12\E ^\Q\E
    ^\Qt.12\E\\E\Qx\E ^t\.12\| ^t\.12\\|x ^\Qt.12|\E ^\\Qt ^\Qt.12(é\E.*x$`.split(/\s+/);
  const conditions = [
    ...patterns.map(($regex) => ({ $regex })),
    ...['^', '\\A'].flatMap((anchor) => [...'ims'].map((option) => regex(`${anchor}\\Qt.12\\E`, option))),
    { $in: [regex('^\\Qt.12\\E'), /^t\.13/] },
    { $in: [/^t\.12/, /13/] },
    { $all: [regex('^\\Qt.12\\E')] },
  ];
  const titles = shop.collection('titles');
  await titles.insertMany(Array.from({ length: 900 }, (_, n) => ({ title: `t.${n}` })));
  // The second field gives each its own shape.
  const commands = conditions.map((title, at) => ({
    find: 'titles',
    filter: { title, [`f${at}`]: { $ne: 1 } },
  }));
  await logged(commands);
  const queries = await report('titles');
  await titles.createIndex({ title: 1 });
  for (const [at, explain] of commands.entries()) {
    const { executionStats } = await shop.command({ explain, verbosity: 'executionStats' });
    const query = queries.find(({ shape }) => shape.includes(`f${at}:`));
    expect
      .soft(query?.suggestions.length, JSON.stringify([explain, query?.note]))
      .toBe(executionStats.totalKeysExamined < 100 ? 1 : 0);
  }
});

test('a time series gets advice, and its unused indexes are listed', async () => {
  const readings = await shop.createCollection('readings', {
    timeseries: { timeField: 'at', metaField: 'm' },
  });
  await readings.insertMany(
    Array.from({ length: 1600 }, (_, n) => ({
      at: new Date(n),
      m: { id: n % 400 },
      v: n % 400,
      everywhere: Math.floor(n / 400),
    })),
  );
  await shop.createCollection('renamed', { viewOn: 'readings', pipeline: [{ $set: { w: '$v' } }] });
  const find = (filter: Document): Document => ({ find: 'readings', filter });
  const cases: readonly [Document, string | undefined][] = [
    [find({ 'm.id': 7, at: { $gte: new Date(5) } }), 'm.id_1_at_1'],
    [find({ 'm.id': { $lt: 80 } }), 'm.id_1_at_1'],
    [
      { aggregate: 'readings', pipeline: [{ $match: { v: { $gt: 390 } } }, { $count: 'n' }], cursor: {} },
      'v_-1',
    ],
    [{ count: 'readings', query: { v: { $lt: 9 } } }, 'v_1'],
    [find({ v: 3 }), 'v_1'],
    [find({ everywhere: 1.5 }), undefined],
  ];
  await logged([...cases.map(([command]) => command), { find: 'renamed', filter: { w: 1 } }]);
  const queries = [...(await report('readings')), ...(await report('renamed'))];
  expect.soft(queries.find(({ shape }) => shape === '{w: ?}')?.note).toBe('it reads a view');
  for (const [command, name] of cases) {
    const { indexes, note } =
      queries.find((each) => `${each.operation} ${each.shape}` === shapeText(command)) ?? {};
    expect.soft(indexes?.[0]?.name ?? note, shapeText(command)).toContain(name ?? 'might not halve');
    if (indexes) expect.soft(await examinedWith('readings', indexes, [command]), name).toBeLessThan(100);
  }
  await readings.createIndexes([{ key: { v: 1 } }, { key: { 'm.place': 1, idle: -1 } }]);
  await logged([find({ v: 3 })]);
  expect
    .soft((await report('readings')).find(({ shape }) => shape === '{v: ?}'))
    .toMatchObject({ suggestions: [], plans: { length: 2 } });
  const { indexes, missing } = await server.reports.unusedIndexes(server.topology, HOUR, 'shop.readings');
  expect([missing, indexes.map(({ key }) => key)]).toEqual([[], ['{"m.place": 1, "idle": -1}']]);
});

test("the fast queries that a profiler's filter logs are not counted", async () => {
  await shop.collection('sampled').insertOne({});
  await shop.command({ profile: 0, slowms: 200 });
  await shop.command({ profile: 1, filter: { $or: [{ millis: { $gte: 200 } }, { $sampleRate: 1 }] } });
  await report('sampled');
  server.restartAgent();
  await shop.collection('sampled').findOne({ fast: 'CANARY' });
  await shop.collection('sampled').findOne({ $where: 'sleep(250)' });
  await shop.command({ profile: 0, filter: 'unset', slowms: 100_000 });
  expect(server.set.log(server.member)).toContain('"fast":"CANARY"');
  expect((await report('sampled')).map(({ shape }) => shape)).toEqual(['{$where: ?}']);
});

test('an idle transaction is listed and killed, which frees the writer that it blocks', async () => {
  const app = await server.set.connect(APP, { appName: 'till' });
  const stock = app.db('shop').collection<{ _id: number; n: number }>('stock');
  await stock.insertOne({ _id: 1, n: 0 });
  const [session, bystander] = [app.startSession(), app.startSession()];
  session.startTransaction();
  await stock.updateOne({ _id: 1 }, { $inc: { n: 1 } }, { session });
  await setTimeout(50);
  bystander.startTransaction();
  await stock.insertOne({ _id: 2, n: 0 }, { session: bystander });
  const blocked = stock.updateOne({ _id: 1 }, { $inc: { n: 10 } });
  const idle = (await server.diagnostics.currentOps(false)).filter(({ transaction }) => transaction?.idle);
  expect(idle).toMatchObject(Array(2).fill({ user: 'app@admin', appName: 'till', internal: false }));
  const [{ id }] = idle as [CurrentOp];
  expect(await server.diagnostics.killOp(id, null)).toMatchObject({ id, ended: true });
  await blocked;
  await bystander.commitTransaction();
  expect(await stock.find().toArray()).toEqual([
    { _id: 1, n: 10 },
    { _id: 2, n: 0 },
  ]);
  await expect(session.commitTransaction()).rejects.toMatchObject({ codeName: 'NoSuchTransaction' });
  await expect(server.diagnostics.killOp(id, null)).rejects.toMatchObject({ code: 'NotFound' });
  await app.close();
});

test('the server reports every metric', async () => {
  const { server: values = {} } = await readActivity(server.client);
  expect(Object.keys(values)).toEqual(Object.keys(SERVER_METRICS));
});

test('a member answers again after its first connection failed', async () => {
  server.restartAgent();
  const pid = server.member.process?.pid as number;
  kill(pid, 'SIGSTOP');
  const failed = await server.diagnostics.currentOps(false).then(String, ({ message }) => message);
  kill(pid, 'SIGCONT');
  expect(failed).toBe('the member did not respond');
  await expect.poll(() => server.diagnostics.currentOps(false)).toEqual([]);
});

test('no index in use is called unused, across restarts and crashes', async () => {
  const rng = makeRng(SEED);
  const places = shop.collection('places');
  const point = { type: 'Point', coordinates: [1, 1] };
  await places.insertMany([1, 2].map((n) => ({ a: n, b: n, c: n, d: n, e: n, words: 'word', at: point })));
  await places.createIndexes(
    [...[...'abcde', 'never'].map((field) => ({ [field]: 1 })), { words: 'text' }, { at: '2dsphere' }].map(
      (key: Document) => ({ key }),
    ),
  );
  const find = (filter: Document, rest: Document = {}): Document => ({ find: 'places', filter, ...rest });
  const commands = [
    find({ $text: { $search: 'word' } }),
    find({ at: { $near: { $geometry: point } } }),
    find({}, { hint: 'e_1' }),
    ...[...'abcd'].flatMap((field) => [
      find({ [field]: 1 }),
      find({ [field]: 1 }, { limit: 1 }),
      find({}, { sort: { [field]: -1 } }),
      find({ $or: [{ [field]: 1 }, { a: 2 }] }),
      { count: 'places', query: { [field]: { $gt: 1 } } },
      { distinct: 'places', key: field },
      { update: 'places', updates: [{ q: { [field]: 1 }, u: { $set: { touched: true } } }] },
      { delete: 'places', deletes: [{ q: { [field]: 1 }, limit: 0 }] },
    ]),
  ];
  const usedAt = new Map<string, number>();
  const unusedSince = async (start: number) => {
    const { indexes, missing } = await server.reports.unusedIndexes(
      server.topology,
      Date.now() - start,
      'shop.places',
    );
    expect(missing).toEqual([]);
    return indexes.filter(({ usage }) => usage === 'unused');
  };
  const use = async (explain: Document): Promise<void> => {
    const { winningPlan } = (await shop.command({ explain, verbosity: 'queryPlanner' }))['queryPlanner'];
    const at = Date.now();
    await run(explain);
    for (const [, name = ''] of JSON.stringify(winningPlan).matchAll(/"indexName":"(.*?)"/g))
      usedAt.set(name, at);
  };
  await logged(commands.slice(0, 3));
  await report('places');
  let observedSince = Date.now();
  const events = [
    'orderly',
    'crash',
    'agent',
    'orderly',
    ...Array.from({ length: ROUNDS - 1 }, () => rng.pick(['orderly', 'crash'])),
  ];
  for (const event of events) {
    await setTimeout(1000);
    for (let n = 0; n < 4; n++) await use(rng.pick(commands));
    if (event === 'agent') server.restartAgent();
    else await server.restartServer(event === 'crash' ? 'crash' : 'orderly');
    // The crashed process may not have been read at all.
    if (event === 'crash') {
      expect(await unusedSince(observedSince), event).toEqual([]);
      observedSince = Date.now();
    }
    for (const [name, at] of usedAt)
      expect(
        (await unusedSince(at)).map((index) => index.name),
        event,
      ).not.toContain(name);
    expect(
      (await unusedSince(observedSince)).map(({ name }) => name),
      event,
    ).toContain('never_1');
  }
  await unusedSince(0);
  await setTimeout(10);
  const warnings = (await unusedSince(Date.now())).flatMap(({ name, warning }) => (warning ? name : []));
  expect(warnings).toEqual(['at_2dsphere', 'e_1', 'words_text']);
});
