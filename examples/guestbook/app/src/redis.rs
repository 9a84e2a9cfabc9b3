//! A minimal Redis client. It keeps one connection and reconnects when that breaks.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail, ensure};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// The time limit of a command, including the time to connect.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum length of a string in a reply.
const MAX_STRING_BYTES: usize = 8 << 20;

pub(crate) struct RedisClient {
    address: String,
    password: Option<String>,
    connection: Mutex<Option<BufReader<TcpStream>>>,
}

/// The RESP2 reply types that this client's commands return.
#[derive(Debug, PartialEq)]
enum Reply {
    Text(String),
    Number(i64),
    List(Vec<String>),
}

impl RedisClient {
    pub(crate) fn new(address: String, password: Option<String>) -> Self {
        Self { address, password, connection: Mutex::new(None) }
    }

    pub(crate) async fn ping(&self) -> Result<()> {
        self.call(&["PING"]).await.map(drop)
    }

    /// Prepends an entry and trims the list to `limit` entries.
    pub(crate) async fn push(&self, key: &str, entry: &str, limit: usize) -> Result<()> {
        self.call(&["LPUSH", key, entry]).await?;
        self.call(&["LTRIM", key, "0", &(limit - 1).to_string()]).await.map(drop)
    }

    /// The newest entries, newest first.
    pub(crate) async fn range(&self, key: &str, limit: usize) -> Result<Vec<String>> {
        match self.call(&["LRANGE", key, "0", &(limit - 1).to_string()]).await? {
            Reply::List(entries) => Ok(entries),
            other => bail!("expected a list, got {other:?}"),
        }
    }

    async fn call(&self, command: &[&str]) -> Result<Reply> {
        let mut slot = self.connection.lock().await;
        // The connection is put back only after the reply is read. Otherwise the next command could
        // read the reply to a failed or canceled one.
        let mut connection = slot.take();
        let result = timeout(COMMAND_TIMEOUT, self.exchange(&mut connection, command)).await;
        let result = result.unwrap_or_else(|_| Err(anyhow!("no answer from {}", self.address)));
        if result.is_ok() {
            *slot = connection;
        }
        result
    }

    async fn exchange(&self, slot: &mut Option<BufReader<TcpStream>>, command: &[&str]) -> Result<Reply> {
        let reused = slot.is_some();
        if slot.is_none() {
            *slot = Some(self.connect().await?);
        }
        let connection = slot.as_mut().expect("connected above");
        match send_command(connection, command).await {
            // The server may have closed an idle connection, so retry once on a new one.
            Err(_) if reused => {
                let fresh = slot.insert(self.connect().await?);
                send_command(fresh, command).await
            }
            result => result,
        }
    }

    async fn connect(&self) -> Result<BufReader<TcpStream>> {
        let stream = TcpStream::connect(&self.address).await;
        let stream = stream.with_context(|| format!("connect to {}", self.address))?;
        stream.set_nodelay(true)?;
        let mut connection = BufReader::new(stream);
        if let Some(password) = &self.password {
            send_command(&mut connection, &["AUTH", password]).await.context("AUTH")?;
        }
        Ok(connection)
    }
}

async fn send_command(connection: &mut BufReader<TcpStream>, command: &[&str]) -> Result<Reply> {
    let mut request = format!("*{}\r\n", command.len());
    for word in command {
        request.push_str(&format!("${}\r\n{word}\r\n", word.len()));
    }
    connection.write_all(request.as_bytes()).await?;
    let first = read_line(connection).await?;
    let (kind, rest) = first.split_at_checked(1).context("an empty reply")?;
    match kind {
        "+" => Ok(Reply::Text(rest.to_owned())),
        "-" => bail!("redis says: {rest}"),
        ":" => Ok(Reply::Number(rest.parse()?)),
        "$" => read_bulk_string(connection, rest).await.map(Reply::Text),
        "*" => {
            let mut list = Vec::new();
            for _ in 0..rest.parse::<u32>()? {
                let header = read_line(connection).await?;
                list.push(
                    read_bulk_string(connection, header.strip_prefix('$').context("expected text")?).await?,
                );
            }
            Ok(Reply::List(list))
        }
        _ => bail!("not redis: {first:?}"),
    }
}

async fn read_line(connection: &mut BufReader<TcpStream>) -> Result<String> {
    let mut line = String::new();
    connection.read_line(&mut line).await?;
    ensure!(line.ends_with("\r\n"), "redis hung up");
    line.truncate(line.len() - 2);
    Ok(line)
}

async fn read_bulk_string(connection: &mut BufReader<TcpStream>, length: &str) -> Result<String> {
    let length: usize = length.parse()?;
    ensure!(length <= MAX_STRING_BYTES, "a reply of {length} bytes");
    let mut text = vec![0; length + 2];
    connection.read_exact(&mut text).await?;
    text.truncate(length);
    Ok(String::from_utf8_lossy(&text).into_owned())
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Starts a server that answers each command with the next of `replies`, and closes each connection
    /// after `per_connection` replies. Returns its address.
    async fn serve(per_connection: usize, replies: &'static [&'static str]) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let address = listener.local_addr().expect("the listener is bound").to_string();
        tokio::spawn(async move {
            for replies in replies.chunks(per_connection) {
                let (stream, _) = listener.accept().await.expect("the client connects");
                let mut stream = BufReader::new(stream);
                for reply in replies {
                    let words: usize = read_line(&mut stream).await.expect("a command arrives")[1..]
                        .parse()
                        .expect("the word count is a number");
                    for _ in 0..words {
                        read_line(&mut stream).await.expect("a length follows");
                        read_line(&mut stream).await.expect("a word follows");
                    }
                    stream.write_all(reply.as_bytes()).await.expect("the reply is sent");
                }
            }
        });
        address
    }

    #[tokio::test]
    async fn client_authenticates_again_after_reconnecting() {
        let address = serve(2, &["+OK\r\n", "+PONG\r\n", "+OK\r\n", "*2\r\n$1\r\na\r\n$2\r\nbc\r\n"]).await;
        let redis = RedisClient::new(address, Some("secret".to_owned()));
        redis.ping().await.expect("PING succeeds");
        assert_eq!(redis.range("k", 10).await.expect("the client reconnects"), ["a", "bc"]);
    }

    #[tokio::test]
    async fn error_reply_is_reported() {
        let address = serve(1, &["-WRONGPASS no\r\n"]).await;
        let redis = RedisClient::new(address, Some("wrong".to_owned()));
        let error = redis.ping().await.expect_err("the password is wrong");
        assert_eq!(format!("{error:#}"), "AUTH: redis says: WRONGPASS no");
    }

    #[tokio::test]
    async fn reply_to_a_canceled_command_is_discarded() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let redis = RedisClient::new(listener.local_addr().expect("the listener is bound").to_string(), None);
        let (received_tx, received_rx) = tokio::sync::oneshot::channel();
        let server = tokio::spawn(async move {
            let accept = async || listener.accept().await.expect("the client connects").0;
            let mut first = accept().await;
            let mut command = [0; 14];
            first.read_exact(&mut command).await.expect("PING arrives");
            received_tx.send(()).expect("the test is waiting");
            first.write_all(b"+PONG\r\n").await.expect("the reply is sent");
            let mut second = accept().await;
            second.write_all(b"*0\r\n").await.expect("the reply is sent");
            (first, second)
        });
        tokio::select! {
            biased;
            received = received_rx => received.expect("the server received PING"),
            _ = redis.ping() => panic!("PING completed before it was canceled"),
        }
        assert_eq!(redis.range("entries", 9).await.expect("LRANGE gets its own reply"), Vec::<String>::new());
        server.await.expect("the server accepted both connections");
    }
}
