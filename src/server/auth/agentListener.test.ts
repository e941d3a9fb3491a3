import { expect, test } from 'vitest';
import { namesOf } from './agentListener.ts';

test('names of URLs as certificates have them', () => {
  expect(namesOf(['https://control.example.org:7718', 'https://[fd00::1]:7718', 'https://10.0.0.1'])).toEqual(
    ['control.example.org', 'fd00::1', '10.0.0.1'],
  );
  expect(() => namesOf(['not a url'])).toThrow(expect.objectContaining({ code: 'Usage' }));
});
