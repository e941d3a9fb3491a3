import { rmSync } from 'node:fs';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type CliRig, makeCli } from '../../../../test/support/cli/rig.ts';
import { ROUTING_KEY } from '../../../../test/support/pagerduty.ts';
import { type Receiver, startReceiver, URL_SECRET } from '../../../../test/support/receiver.ts';
import { SECOND } from '../../../base/units.ts';
import { listAll } from '../../../engine/listAll.ts';
import { declareDestinations } from './declared.ts';
import { DESTINATION_KIND, listDestinations } from './destinations.ts';

let cli: CliRig;
let receiver: Receiver;

beforeEach(async () => {
  [cli, receiver] = await Promise.all([makeCli(), startReceiver()]);
});
afterEach(() => Promise.all([cli.close(), receiver.close()]));

const run = (...words: string[]) => cli.belay(['notifications', ...words], { stdin: receiver.url });
const declare = (text: string) => declareDestinations(cli.api.deps, cli.file('destinations.yaml', text));
const problem = async (): Promise<string | undefined> => {
  await cli.api.clock.advance(10 * SECOND);
  return (await listDestinations(cli.api.deps))[0]?.problem;
};

test('a declared destination follows its URL, and reports a missing or invalid one', async () => {
  onTestFinished(await declare('oncall: {urlFile: hook, urlSource: Secret hook}'));
  expect((await run('list')).out).toContain('cannot deliver: Secret hook does not exist');
  expect(await run('test', 'oncall')).toMatchObject({
    code: 1,
    err: expect.stringContaining('does not exist'),
  });
  cli.file('hook', `ftp://${URL_SECRET}`);
  await expect.poll(problem).toBe('Secret hook is not an http or https URL');
  const file = cli.file('hook', `${receiver.url}\n`);
  await expect.poll(problem).toBeUndefined();
  expect(await run('test', 'oncall')).toMatchObject({ code: 0 });
  rmSync(file);
  await expect.poll(problem).toBe('Secret hook does not exist');
  expect(await run('test', 'oncall')).toMatchObject({ code: 1 });
  expect(receiver.requests).toHaveLength(1);
  expect(cli.api.lines.join()).not.toContain(URL_SECRET);
});

test('only the file changes a declared destination, and a restart with the same file writes nothing', async () => {
  for (const name of ['manual', 'oncall']) await run('set', name, '--url-file', '-');
  cli.file('hook', receiver.url);
  const stored = () => listAll(cli.api.deps.store, DESTINATION_KIND);
  (await declare('oncall: {urlFile: hook, namespaces: [shop]}'))();
  const before = await stored();
  for (const words of [
    ['set', 'oncall', '--url-file', '-'],
    ['remove', 'oncall'],
  ])
    expect((await run(...words)).err).toContain('is declared in the configuration');
  (await declare('oncall: {urlFile: hook, namespaces: [shop]}'))();
  expect(await stored()).toEqual(before);
  await declareDestinations(cli.api.deps, undefined);
  expect(await listDestinations(cli.api.deps)).toMatchObject([{ name: 'manual' }]);
});

test('a declared PagerDuty destination follows its routing key', async () => {
  cli.file('hook', receiver.url);
  onTestFinished(await declare('oncall: {urlFile: hook, routingKeyFile: key, routingKeySource: Secret key}'));
  expect(await listDestinations(cli.api.deps)).toMatchObject([
    { format: 'pagerduty', problem: 'Secret key does not exist' },
  ]);
  for (const key of [ROUTING_KEY, 'b'.repeat(32)]) {
    cli.file('key', `${key}\n`);
    await expect
      .poll(async () => {
        await problem();
        await run('test', 'oncall');
        return receiver.requests.at(-1)?.body;
      })
      .toMatchObject({ routing_key: key });
  }
  expect(await cli.api.deps.store.listSealed('notifications/')).toHaveLength(2);
});

test('a declared e-mail destination needs an SMTP URL', async () => {
  cli.file('smtp', receiver.url);
  onTestFinished(
    await declare('dbas: {urlFile: smtp, from: belay@example.com, to: [dba@example.com], remindEvery: 2h}'),
  );
  expect(await problem()).toContain('is not a URL such as smtp://');
  cli.file('smtp', 'smtp://127.0.0.1');
  await expect.poll(problem).toBeUndefined();
  expect(await listDestinations(cli.api.deps)).toMatchObject([{ format: 'email', remindEvery: '2h' }]);
});

test.each([
  [`oncall: {url: "http://${URL_SECRET}"}`, 'oncall.urlFile is required'],
  [`oncall: {url: http://${URL_SECRET}`, 'is not valid YAML'],
  ['On_call: {urlFile: a}', 'On_call must map DNS labels'],
  ['oncall: {format: pagerduty}', 'oncall.routingKeyFile is required: the file with'],
  ['oncall: {urlFile: a, to: [a@example.com]}', 'oncall.from is required'],
  ['oncall: {urlFile: a, thresholds: {oplogWindow: 6}}', 'oncall.thresholds.oplogWindow must be'],
  ['oncall: {urlFile: a, format: xml}', 'oncall.format must be one of'],
])('the file %s is refused', async (text, message) => {
  const error = String(await declare(text).catch((cause) => cause));
  expect(error).toContain(message);
  expect(error).not.toContain(URL_SECRET);
});
