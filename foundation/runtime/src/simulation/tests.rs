//! Tests of connections between simulated processes.

#![allow(clippy::unwrap_used)]

use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{Network, OperatorFiles, Process, run};
use crate::{Clock, net, time};

fn host(number: u8) -> IpAddr {
    [10, 0, 0, number].into()
}

fn server() -> SocketAddr {
    SocketAddr::new(host(1), 80)
}

/// Starts a server that sends back everything it receives.
fn echo(network: &Network) -> Process {
    let process = network.boot(host(1), OperatorFiles::new());
    process.spawn(async {
        let listener = net::listen(server()).await.unwrap();
        while let Ok((mut stream, _)) = listener.accept().await {
            crate::task::spawn(async move {
                let mut bytes = [0; 100];
                while let Ok(read @ 1..) = stream.read(&mut bytes).await {
                    stream.write_all(&bytes[..read]).await.unwrap();
                }
            });
        }
    });
    process
}

/// Sends `text` on a connection, and returns the answer of the same length.
async fn exchange(stream: &mut net::Stream, text: &str) -> io::Result<String> {
    stream.write_all(text.as_bytes()).await?;
    let mut answer = vec![0; text.len()];
    stream.read_exact(&mut answer).await?;
    Ok(String::from_utf8(answer).unwrap())
}

/// Runs `work` in a client process on another host, and returns its result.
async fn client<F: Future<Output: Send> + Send + 'static>(network: &Network, work: F) -> F::Output {
    network.boot(host(2), OperatorFiles::new()).spawn(work).await.unwrap()
}

#[test]
fn idle_time_is_skipped_and_the_seed_determines_the_trace() {
    let trace = |seed| {
        run(async {
            let network = Network::new(seed);
            network.set_delay_ms(50);
            echo(&network);
            client(&network, async {
                let mut stream = net::connect(server()).await.unwrap();
                for _ in 0..20 {
                    assert_eq!(exchange(&mut stream, "hello").await.unwrap(), "hello");
                    time::sleep(Duration::from_secs(180)).await;
                }
            })
            .await;
            network.trace()
        })
    };
    assert_eq!(trace(1), trace(1));
    assert_ne!(trace(1), trace(2));
}

#[test]
fn a_blocked_route_delays_data_and_a_killed_process_resets_connections() {
    run(async {
        let network = Network::new(1);
        let server_process = echo(&network);
        let (own, clock) = (network.clone(), Clock::of_simulation(0));
        client(&network, async move {
            let mut stream = net::connect(server()).await.unwrap();
            own.block(host(2), host(1));
            let (healing, began) = (own.clone(), clock.time_since_boot());
            crate::task::spawn(async move {
                time::sleep(Duration::from_secs(5)).await;
                healing.heal();
            });
            assert_eq!(exchange(&mut stream, "late").await.unwrap(), "late");
            assert!(clock.time_since_boot() - began >= Duration::from_secs(5));
            server_process.pause();
            assert!(time::timeout(Duration::from_secs(5), exchange(&mut stream, "?")).await.is_none());
            server_process.resume();
            assert_eq!(stream.read_u8().await.unwrap(), b'?');
            server_process.kill();
            assert!(exchange(&mut stream, "gone").await.is_err());
            assert_eq!(net::connect(server()).await.unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
        })
        .await;
    });
}

#[test]
fn a_host_without_power_is_silent_and_later_resets_old_connections() {
    run(async {
        let network = Network::new(1);
        let server_process = echo(&network);
        let own = network.clone();
        client(&network, async move {
            let mut stream = net::connect(server()).await.unwrap();
            server_process.cut_power();
            assert!(time::timeout(Duration::from_secs(60), exchange(&mut stream, "hello")).await.is_none());
            echo(&own);
            assert_eq!(stream.read_u8().await.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
            let mut stream = net::connect(server()).await.unwrap();
            assert_eq!(exchange(&mut stream, "hello").await.unwrap(), "hello");
        })
        .await;
    });
}

#[test]
fn a_writer_waits_if_the_reader_does_not_read() {
    run(async {
        let network = Network::new(1);
        network.boot(host(1), OperatorFiles::new()).spawn(async {
            let listener = net::listen(server()).await.unwrap();
            let (_stream, _) = listener.accept().await.unwrap();
            std::future::pending::<()>().await;
        });
        client(&network, async {
            let mut stream = net::connect(server()).await.unwrap();
            let writing = stream.write_all(&[0; 1 << 20]);
            assert!(time::timeout(Duration::from_secs(60), writing).await.is_none());
            assert_eq!(stream.try_write(b"more").unwrap_err().kind(), io::ErrorKind::WouldBlock);
        })
        .await;
    });
}

#[test]
fn a_job_of_a_stepped_process_runs_only_during_its_polls_and_ends_with_the_process() {
    run(async {
        let process = Process::stepped();
        let (steps, taken) = std::sync::mpsc::channel();
        let job = move || {
            for step in 0.. {
                steps.send(step).unwrap();
                crate::compute::block_on(crate::task::yield_now());
            }
        };
        let mut context = std::task::Context::from_waker(std::task::Waker::noop());

        // A task of the process spawns the job.
        process.spawn(async move { drop(crate::compute::spawn(job)) });
        assert!(process.take_spawned()[0].as_mut().poll(&mut context).is_ready());
        let mut task = process.take_spawned().pop().unwrap();

        for step in 0..3 {
            assert!(task.as_mut().poll(&mut context).is_pending());
            assert_eq!(Vec::from_iter(taken.try_iter()), [step]);
        }
        assert!(process.has_thread_waited());

        // The job's stack has the sender.
        process.kill();
        drop(task);
        assert_eq!(taken.try_recv(), Err(std::sync::mpsc::TryRecvError::Disconnected));
    });
}
