import { expect, test } from 'vitest';
import { mayPassAsMember, memberAttributes, subjectAttributes } from './clusterAuth.ts';

test('only O, OU and DC identify a member, whatever their position', () => {
  expect(memberAttributes('CN=a,DC=com,OU=db,C=US,O=Example\\, Inc')).toBe('O=Example\\, Inc,OU=db,DC=com');
  expect(subjectAttributes('O=Example\nOU=db + L=Oslo\nCN=a')).toBe('O=Example,OU=db');
  expect(subjectAttributes('CN=OU=db\\,O=Example')).toBe('');
});

test.each([
  ['CN=app,OU=db,O=Example', true],
  ['O=Example,C=US,OU=db,CN=app', true],
  ['CN=app,OU=apps,OU=db,O=Example', true],
  ['CN=app,OU=apps,O=Example', false],
  ['CN=app,O=Example', false],
  ['CN=app\\,OU=db,O=Example', false],
])('%s may pass as a member: %s', (name, passes) => {
  expect(mayPassAsMember(name, 'O=Example,OU=db')).toBe(passes);
});
