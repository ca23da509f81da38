// Runs typical queries through the site's search code, and fails unless each one finds its page first.
// Usage: node docs/site/check_search.js build/site
const fs = require('fs');
const vm = require('vm');

const EXPECTED = {
  'develop/locks': ['key ttl', 'lease keepalive', 'leader election', 'distributed lock', 'service discovery',
    'ephemeral node', 'session ttl', 'fencing token'],
  'develop/reads-and-writes': ['list keys prefix', 'compare and swap', 'stale reads', 'delete key',
    'range query'],
  'develop/watches': ['watch prefix', 'watch key', 'blocking query'],
  'develop/history': ['compact history', 'auto compaction'],
  'develop/transactions': ['txn'],
  'operate/backup': ['snapshot restore', 'snapshot save', 'defrag'],
  'operate/runbooks': ['lost quorum', 'disk full', 'leader down', 'split brain'],
  'operate/membership': ['add member', 'remove node', 'transfer leadership'],
  'operate/security': ['tls certificates', 'acl token'],
  'operate/monitoring': ['prometheus metrics', 'health check'],
  'operate/upgrades': ['rolling upgrade'],
  'operate/deployment': ['kubernetes statefulset', 'election timeout', 'cluster size'],
  'reference/limits': ['max value size'],
  'reference/command-line': ['etcdctl', 'exit codes'],
};

async function main(site) {
  let send, reply;
  const worker = {
    console, addEventListener: (_, handler) => send = handler, postMessage: message => reply = message.data,
  };
  worker.self = worker;
  const folder = `${site}/assets/javascripts/workers`;
  const script = fs.readdirSync(folder).find(name => /^search.*\.js$/.test(name));
  vm.runInNewContext(fs.readFileSync(`${folder}/${script}`, 'utf8'), worker);

  // The theme's message type 0 loads the index, and type 2 runs a query.
  const index = JSON.parse(fs.readFileSync(`${site}/search/search_index.json`, 'utf8'));
  await send({data: {type: 0, data: {...index, options: {pipeline: ['trimmer', 'stopWordFilter']}}}});
  for (const [page, queries] of Object.entries(EXPECTED)) {
    for (const query of queries) {
      await send({data: {type: 2, data: query}});
      const first = reply.items[0]?.[0].location.split('#')[0];
      if (first === `docs/${page}.html`) continue;
      console.error(`"${query}" finds ${first ?? 'nothing'}, not docs/${page}.html: edit keywords.txt`);
      process.exitCode = 1;
    }
  }
}

main(process.argv[2]);
