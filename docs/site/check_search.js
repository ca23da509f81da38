// Runs typical queries through the site's search code, and fails unless each one finds its section first.
// Usage: node docs/site/check_search.js build/site
const fs = require('fs');
const vm = require('vm');

const EXPECTED = {
  'develop/locks#leases': ['key ttl', 'lease keepalive', 'session ttl'],
  'develop/locks#leader-election': ['leader election'],
  'develop/locks#locks': ['distributed lock'],
  'develop/locks#ephemeral-keys-and-service-discovery': ['service discovery', 'ephemeral node'],
  'develop/locks#fencing-tokens': ['fencing token'],
  'develop/reads-and-writes#reading': ['list keys prefix', 'range query'],
  'develop/reads-and-writes#compare-and-swap': ['compare and swap'],
  'develop/reads-and-writes#read-consistency': ['stale reads'],
  'develop/reads-and-writes#writing': ['delete key'],
  'develop/watches': ['watch prefix', 'watch key', 'blocking query'],
  'develop/history#retention-and-compaction': ['compact history', 'auto compaction'],
  'develop/transactions': ['txn'],
  'operate/backup#restore': ['snapshot restore'],
  'operate/backup#backup': ['snapshot save'],
  'operate/backup#snapshots': ['defrag'],
  'operate/runbooks#majority-lost': ['lost quorum'],
  'operate/runbooks#full-disk': ['disk full'],
  'operate/runbooks#leader-lost': ['leader down'],
  'operate/runbooks#partition': ['split brain'],
  'operate/membership#add-a-member': ['add member'],
  'operate/membership#remove-or-replace-a-member': ['remove node'],
  'operate/membership#leadership': ['transfer leadership'],
  'operate/security#certificates': ['tls certificates'],
  'operate/security#roles': ['acl token'],
  'operate/monitoring#metrics': ['prometheus metrics'],
  'operate/monitoring': ['health check'],
  'operate/upgrades#rolling-upgrade': ['rolling upgrade'],
  'operate/deployment#kubernetes': ['kubernetes statefulset'],
  'operate/deployment#network-and-timeouts': ['election timeout'],
  'operate/deployment#cluster-size': ['cluster size'],
  'reference/limits#keys-values-and-transactions': ['max value size'],
  'reference/command-line': ['etcdctl'],
  'reference/command-line#exit-codes-and-output': ['exit codes'],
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
  for (const [section, queries] of Object.entries(EXPECTED)) {
    for (const query of queries) {
      await send({data: {type: 2, data: query}});
      // The theme links a group of several entries to the top of the page, so the group must have only one.
      const first = reply.items[0]?.map(item => item.location.replace(/\.html[^#]*/, '')).join(' and ');
      if (first === `docs/${section}`) continue;
      console.error(`"${query}" finds ${first ?? 'nothing'}, not docs/${section}: edit keywords.txt`);
      process.exitCode = 1;
    }
  }
}

main(process.argv[2]);
