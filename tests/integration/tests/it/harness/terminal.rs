//! Runs the commands of a page of the documentation. Only their paths, URLs, addresses and times are replaced.

use std::{fs, path::Path, process::Command};

use super::{Server, ServerOptions, TestDir, root, server::binary};

/// The default of `--data-dir`.
const DATA: &str = "holdfast-data";

/// Returns the blocks of commands of a page.
pub(crate) fn blocks_of(page: &str) -> Vec<String> {
    let text = fs::read_to_string(root().join(page)).unwrap();
    text.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap().to_owned()).collect()
}

/// Runs blocks of a page on some machines. Each machine is a folder.
pub(crate) struct Terminal {
    pub(crate) machines: Vec<TestDir>,
    /// Texts of the page, each with its replacement.
    pub(crate) replacements: Vec<(String, String)>,
    pub(crate) environment: Vec<(&'static str, &'static str)>,
}

impl Terminal {
    pub(crate) fn new(machines: usize, replacements: &[(String, String)]) -> Terminal {
        let machines = (0..machines).map(|_| TestDir::new("page")).collect();
        Terminal { machines, replacements: replacements.to_vec(), environment: Vec::new() }
    }

    /// Works like [`Terminal::begin`], and waits until the nodes are ready.
    pub(crate) fn run(&self, block: &str) -> Vec<Server> {
        let mut nodes = self.begin(block);
        nodes.iter_mut().for_each(Server::wait_until_ready);
        nodes
    }

    /// Runs each line of a block, on the first machine unless a comment names another. `TOKEN` stands for the output of
    /// `holdfast token`. Returns the nodes and followers that the block has started.
    pub(crate) fn begin(&self, block: &str) -> Vec<Server> {
        let block =
            self.replacements.iter().fold(block.to_owned(), |block, (from, to)| block.replace(from, to));
        let (mut machine, mut nodes, mut token) =
            (self.machines[0].path(), Vec::<Server>::new(), String::new());
        for line in block.replace("\\\n", "").lines() {
            if let Some(number) = line.strip_prefix("# on machine ") {
                machine = self.machines[number[..1].parse::<usize>().unwrap() - 1].path();
                continue;
            }
            let line = line.replace("TOKEN", token.trim());
            match &line.split('#').next().unwrap().split_whitespace().collect::<Vec<_>>()[..] {
                ["holdfast", "start", flags @ ..] if flags.contains(&"--join") => {
                    nodes.push(self.options(machine, flags).start())
                }
                ["holdfast", "start", flags @ ..] => nodes.push(self.options(machine, flags).begin()),
                ["holdfast", "snapshot", "fork", name, flags @ ..] => {
                    nodes.push(self.options(machine, flags).fork(name, &machine.join(DATA)).start());
                }
                ["holdfast", "standby", "follow", url, flags @ ..] => {
                    nodes.push(self.options(machine, flags).follow(url).begin())
                }
                ["holdfast", arguments @ ..] => {
                    let is_token = arguments[0] == "token";
                    nodes.iter_mut().filter(|_| is_token).for_each(Server::wait_until_ready);
                    let mut command = Command::new(binary());
                    let output = command
                        .args(arguments)
                        .envs(self.environment.iter().copied())
                        .current_dir(machine)
                        .output()
                        .unwrap();
                    assert!(output.status.success(), "{line}: {output:?}");
                    if is_token {
                        token = String::from_utf8(output.stdout).unwrap();
                    }
                }
                ["mv", from, to] => fs::rename(machine.join(from), machine.join(to)).unwrap(),
                _ => panic!("the test cannot run `{line}`"),
            }
        }
        nodes
    }

    /// Returns the options of a node with these flags. The other listeners get free ports.
    pub(crate) fn options(&self, machine: &Path, flags: &[&str]) -> ServerOptions {
        let options =
            ServerOptions::new("page-node").over(&machine.join(DATA)).environment(&self.environment);
        flags.chunks(2).fold(options, |options, flag| match (flag[0], flag[1].split_once('=')) {
            ("--data-dir", _) => options.over(&machine.join(flag[1])),
            ("--listen", Some((listener, address))) => options.listen(listener, address),
            _ => options.flags(flag),
        })
    }
}
