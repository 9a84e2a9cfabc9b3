//! A simple server, as devices and old frameworks have: it knows header names only in their usual case, and reads a
//! body only if that has a length.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;

use super::BRIDGE;

/// Paths, and their answers.
pub(super) const ODD_ANSWERS: [(&str, &str); 4] = [
    ("/api/line-feeds", "HTTP/1.1 200 OK\nConnection: close\nContent-Length: 2\n\nok"),
    ("/api/no-reason", "HTTP/1.1 200\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok"),
    ("/api/no-length", "HTTP/1.0 200 OK\r\n\r\nok"),
    ("/api/no-space", "HTTP/1.1 200 OK\r\nConnection:close\r\nContent-Length:2\r\n\r\nok"),
];

/// Serves until the process ends.
pub(super) fn start() {
    let listener = TcpListener::bind((BRIDGE, 8380)).expect("the port is free");
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || answer(&stream));
        }
    });
}

fn answer(mut stream: &TcpStream) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    while reader.read_line(&mut head)? > 2 {}
    let target = head.split(' ').nth(1).unwrap_or_default();
    if let Some((_, odd)) = ODD_ANSWERS.iter().find(|(path, _)| *path == target) {
        return stream.write_all(odd.as_bytes());
    }
    let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name));
    let length = header("Content-Length: ").and_then(|text| text.parse().ok()).unwrap_or(0);
    let received = io::copy(&mut reader.take(length), &mut io::sink())?;
    let body = format!("{target} bytes={received} key={:?}", header("X-Api-Key: "));
    let length = body.len();
    write!(
        stream,
        "HTTP/1.1 200 OK\r\nConnection: close\r\nX-Served-By: test\r\nContent-Length: {length}\r\n\r\n{body}"
    )
}
