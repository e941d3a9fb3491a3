import { rmSync } from 'node:fs';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type CliRig, makeCli } from '../../../test/support/cli/rig.ts';
import { type Receiver, startReceiver, URL_SECRET } from '../../../test/support/receiver.ts';
import { SECOND } from '../../base/units.ts';
import { listAll } from '../../engine/listAll.ts';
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

test.each([
  [`oncall: {url: "http://${URL_SECRET}"}`, 'oncall.urlFile is required'],
  [`oncall: {url: http://${URL_SECRET}`, 'is not valid YAML'],
  ['On_call: {urlFile: a}', 'On_call must map DNS labels'],
  ['oncall: {urlFile: a, format: xml}', 'oncall.format must be one of'],
])('the file %s is refused', async (text, message) => {
  const error = String(await declare(text).catch((cause) => cause));
  expect(error).toContain(message);
  expect(error).not.toContain(URL_SECRET);
});
