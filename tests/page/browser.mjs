// A headless Chromium, controlled through chromedriver's WebDriver protocol. Tests wait for conditions, not for time.
import {spawn} from 'node:child_process';
import {createInterface} from 'node:readline';

const patience = 60_000;

export class Browser {
  static async start(driverPath, browserPath, flags = []) {
    const {driver, port} = await startDriver(driverPath);
    const browser = new Browser(driver);
    try {
      browser.base = `http://127.0.0.1:${port}`;
      const args = ['--headless=new', '--disable-gpu', '--disable-dev-shm-usage', '--disable-quic', '--no-first-run',
        '--disable-background-networking', '--disable-component-update', '--disable-sync',
        ...(process.getuid() === 0 ? ['--no-sandbox'] : []),
        '--window-size=1500,950', '--force-device-scale-factor=1', ...flags];
      const session = await browser.call('POST', '/session', {capabilities: {alwaysMatch: {
        browserName: 'chrome', timeouts: {script: patience, pageLoad: patience},
        'goog:chromeOptions': {binary: browserPath, args}, 'goog:loggingPrefs': {browser: 'ALL'}}}});
      browser.base += `/session/${session.sessionId}`;
      return browser;
    } catch (error) {
      driver.kill();
      throw error;
    }
  }

  constructor(driver) { this.driver = driver; }

  async call(method, path, body) {
    const response = await fetch(this.base + path, {method, body: body === undefined ? undefined : JSON.stringify(body)});
    const {value} = await response.json();
    if (!response.ok) throw new Error(`${method} ${path}: ${value.error}: ${value.message}`);
    return value;
  }

  open(url) { return this.call('POST', '/url', {url}); }

  back() { return this.call('POST', '/back', {}); }

  // Runs `task` with a page of this width in pixels, which may be less than a window can have.
  async withWidth(width, task) {
    const emulate = (name, params) => this.call('POST', '/goog/cdp/execute', {cmd: `Emulation.${name}DeviceMetricsOverride`, params});
    await emulate('set', {width, height: 900, deviceScaleFactor: 1, mobile: false});
    await this.until(`innerWidth === ${width}`);
    await task();
    await emulate('clear', {});
  }

  // Evaluates an expression in the page.
  value(expression, ...args) {
    return this.call('POST', '/execute/sync', {script: `return (${expression});`, args});
  }

  // Waits until an expression is true, and returns its value if that is a text. It is evaluated once per frame.
  until(expression) {
    const script = `const done = arguments[0];
      const look = () => {
        const value = (${expression});
        if (value) done(typeof value === 'string' ? value : true); else requestAnimationFrame(look);
      };
      look();`;
    return this.call('POST', '/execute/async', {script, args: []});
  }

  // Fails if Mermaid cannot parse the diagram.
  parseMermaid(text) { return this.value('mermaid.parse(arguments[0]).then(() => true)', text); }

  // Renders a diagram on a page with Mermaid, and counts its elements. Returns `error` if the diagram does not parse.
  drawMermaid(text) {
    const script = `const [text, done] = arguments;
      document.querySelector('#drawn')?.remove();
      mermaid.parse(text).then(() => mermaid.render('diagram', text)).then(({svg}) => {
        const drawn = document.body.appendChild(document.createElement('div'));
        drawn.id = 'drawn';
        drawn.innerHTML = svg;
        const count = (what) => drawn.querySelectorAll(what).length;
        done({actors: count('rect.actor-top'), notes: count('rect.note'), messages: count('text.messageText'),
          text: drawn.textContent});
      }).catch((error) => done({error: String(error?.message ?? error)}));`;
    return this.call('POST', '/execute/async', {script, args: [text]});
  }

  click({x, y}) {
    const actions = [{type: 'pointerMove', duration: 0, x: Math.round(x), y: Math.round(y)},
      {type: 'pointerDown', button: 0}, {type: 'pointerUp', button: 0}];
    return this.call('POST', '/actions', {actions: [{type: 'pointer', id: 'mouse', actions}]});
  }

  // Presses keys together, in WebDriver's encoding. Modifiers come first.
  press(...keys) {
    const actions = [...keys.map((value) => ({type: 'keyDown', value})),
      ...[...keys].reverse().map((value) => ({type: 'keyUp', value}))];
    return this.call('POST', '/actions', {actions: [{type: 'key', id: 'keys', actions}]});
  }

  async screenshot() { return Buffer.from(await this.call('GET', '/screenshot'), 'base64'); }
  async complaints() {
    const log = await this.call('POST', '/se/log', {type: 'browser'});
    return log.filter(({level}) => level === 'SEVERE').map(({message}) => message);
  }

  async stop() {
    await this.call('DELETE', '').catch(() => {});
    this.driver.kill();
  }
}

// chromedriver takes a free port of ::1, and exits if another program has the same port of 127.0.0.1.
async function startDriver(path) {
  for (let attempt = 1; ; ++attempt) {
    const driver = spawn(path, ['--port=0'], {stdio: ['ignore', 'pipe', 'inherit']});
    let said = '';
    for await (const line of createInterface({input: driver.stdout})) {
      const found = line.match(/started successfully on port (\d+)/);
      if (found !== null) {
        driver.stdout.resume();
        return {driver, port: found[1]};
      }
      said += `${line}\n`;
    }
    if (!said.includes('port not available') || attempt === 50) {
      throw new Error(`chromedriver ended before it was ready:\n${said}`);
    }
  }
}

export const key = {down: '\uE015', up: '\uE013', shift: '\uE008', end: '\uE010', home: '\uE011', escape: '\uE00C'};
