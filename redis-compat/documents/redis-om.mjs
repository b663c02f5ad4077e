// Redis OM with each of its field types, on JSON documents and on hashes.
import assert from 'node:assert/strict';

import { Repository, Schema } from 'redis-om';

import { inBothProtocols } from './common.mjs';

const FIELDS = {
  name: { type: 'string' },
  bio: { type: 'text' },
  age: { type: 'number', sortable: true },
  active: { type: 'boolean' },
  joined: { type: 'date' },
  skills: { type: 'string[]' },
  home: { type: 'point' },
};
const CITIES = [{ longitude: 13.4, latitude: 52.5 }, { longitude: -0.12, latitude: 51.5 }];
const PEOPLE = Array.from({ length: 24 }, (_, i) => ({
  name: `Mary-Jo ${i}`,
  bio: i % 3 ? 'She writes compilers.' : 'He is running marathons!',
  age: 20 + i,
  active: i % 2 === 0,
  joined: new Date(Date.UTC(2020, i, 1)),
  skills: i % 4 ? ['c++', 'go'] : ['sql'],
  home: CITIES[i % 5 ? 0 : 1],
}));
// Redis OM puts a word in single quotes. They turn stemming off in dialect 2, which node-redis 6 asks for.
const RUN = { resp2: 'run', resp3: 'running' };
// Each search with the condition that it stands for.
const searchesOf = (name) => [
  [(all) => all, () => true],
  [(all) => all.where('name').eq('Mary-Jo 7'), (one) => one.age === 27],
  [(all) => all.where('bio').matches(RUN[name]), (one) => one.bio.includes('running')],
  [(all) => all.where('bio').matchesExactly('writes compilers'), (one) => one.bio.includes('writes')],
  [(all) => all.where('age').between(25, 30).and('active').true(), (one) => [26, 28, 30].includes(one.age)],
  [(all) => all.where('age').gt(40).or('skills').contains('sql'), (one) => one.age > 40 || one.skills[0] === 'sql'],
  [(all) => all.where('skills').not.contains('c++'), (one) => !one.skills.includes('c++')],
  [(all) => all.where('joined').onOrAfter(PEOPLE[12].joined), (one) => one.joined >= PEOPLE[12].joined],
  [(all) => all.where('home').inRadius((area) => area.origin(0, 51.5).radius(50).km), (one) => one.home === CITIES[1]],
];

const schemaOf = (name, dataStructure) => new Schema(`${name}-${dataStructure}`, FIELDS, { dataStructure });
const repositories = (client, name) => ['JSON', 'HASH'].map((type) => new Repository(schemaOf(name, type), client));

export const write = (server) =>
  inBothProtocols(server, async (client, name) => {
    for (const repository of repositories(client, name)) {
      await repository.save('removed', PEOPLE[0]);
      for (const [i, person] of PEOPLE.entries()) {
        if (i === 10) await repository.createIndex();
        await repository.save(`${i}`, person);
      }
      await repository.remove('removed');
    }
  });

export const check = (server) =>
  inBothProtocols(server, async (client, name) => {
    for (const repository of repositories(client, name)) {
      assert.deepEqual(Object.fromEntries(Object.entries(await repository.fetch('5'))), PEOPLE[5]);
      for (const [search, condition] of searchesOf(name)) {
        const expected = PEOPLE.filter(condition).map((person) => person.name).reverse();
        const found = await search(repository.search()).sortDescending('age').return.all();
        assert.deepEqual(found.map((person) => person.name), expected, String(search));
        assert.equal(await search(repository.search()).return.count(), expected.length);
      }
    }
  });
